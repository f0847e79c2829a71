package cloudconfig

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"strings"
)

const (
	moduleDir = "module"
	// inputsFile is not variables.tf, because a directory of release 636d9e95 can have the operator's
	// own file with that name.
	inputsFile = "quorumd_inputs.tf"
)

// These patterns rely on the layout of terraform fmt. The first one omits a variable's validation.
var (
	variableHead = regexp.MustCompile(`(?m)^variable "(\w+)" \{\n(?:  \w+ += .*\n)+`)
	outputHead   = regexp.MustCompile(`(?m)^output "(\w+)" \{\n(?:  description = "(.*)"\n)?`)
)

// withRoot moves the files into moduleDir, and adds a root that calls this module. The root has the
// module's variables with further defaults, and its outputs.
func withRoot(module []File, defaults map[string]string) (files []File) {
	var text, inputs, arguments, outputs string
	for _, f := range module {
		if path.Ext(f.Name) == ".tf" {
			text += string(f.Content)
		}
		files = append(files, File{path.Join(moduleDir, f.Name), f.Mode, f.Content})
	}
	variables, width := variableHead.FindAllStringSubmatch(text, -1), 0
	for _, v := range variables {
		width = max(width, len(v[1]))
	}
	for _, v := range variables {
		inputs += "\n" + v[0] + "}\n"
		arguments += fmt.Sprintf("  %-*s = var.%s\n", width, v[1], v[1])
	}
	for _, o := range outputHead.FindAllStringSubmatch(text, -1) {
		outputs += terraformOutput(o[1], cmp.Or(o[2], "The "+strings.ReplaceAll(o[1], "_", " ")+" of the members"), "module.cluster."+o[1])
	}
	return append(files,
		File{"cluster.tf", 0o644, fmt.Appendf(nil, "%s\nmodule \"cluster\" {\n  source = \"./%s\"\n\n%s}\n", generatedHead, moduleDir, arguments)},
		File{inputsFile, 0o644, []byte(generatedHead + "# To set a variable, write it to terraform.tfvars.\n" + withDefaults(inputs, defaults))},
		File{"outputs.tf", 0o644, []byte(generatedHead + outputs)})
}
