package cloudconfig

import (
	_ "embed"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/model/shell"
)

//go:embed templates/install.sh.tmpl
var scriptTemplate string

// script returns the script that installs or updates a running machine. setups has the results of
// scriptFunctions, and packed is the compressed binary.
func (d Deployment) script(setups []string, packed string, in MachineInput) []byte {
	version, _ := d.etcd() // checkMachines has checked it
	image, _ := d.options(nil).etcdImage()
	var settings, binary strings.Builder
	for _, s := range [][2]string{{"cluster", d.Name}, {"binary_url", d.BinaryURL}, {"binary_sum", d.BinarySHA256},
		{"etcd_version", version.String()}, {"etcd_image", image.String()}, {"etcd_url", d.Machines.EtcdURL}, {"etcd_sum", d.Machines.EtcdSHA256},
		{"revision", in.revision()}, {"revisions", strings.Join(in.Revisions, " ")}} {
		fmt.Fprintf(&settings, "%s=%s\n", s[0], shell.Quote(s[1]))
	}
	const bytesInLine = 57 // 76 characters, as the program base64 writes them
	for line := range slices.Chunk([]byte(packed), bytesInLine) {
		binary.WriteString(base64.StdEncoding.EncodeToString(line) + "\n")
	}
	return values{"Settings": settings.String(), "Downloads": installFunctions,
		"Supported": fmt.Sprintf("3.[%d-%d].*", oldestEtcd, newestEtcd),
		"Systems":   strings.Join(setups, ""), "Binary": binary.String()}.render(scriptTemplate)
}

// scriptFunctions returns the script's functions for one system.
func scriptFunctions(s machineSystem, m machine) string {
	var b strings.Builder
	fmt.Fprintf(&b, "bin_%[1]s() { echo %[2]s; }\n\nstage_%[1]s() {\n", s.name, s.bin)
	for _, f := range m.allFiles() {
		fmt.Fprintf(&b, "\tstage %s %#o %s\n", shell.Quote(f.path), f.mode, shell.Quote(f.content))
	}
	var enabled []string
	for _, u := range m.units {
		if u.enabled {
			enabled = append(enabled, u.name)
		}
	}
	fmt.Fprintf(&b, "}\n\nunits_%[1]s() { echo %[2]s; }\n\ndirs_%[1]s() { echo %[3]s; }\n\nstart_%[1]s() {\n", s.name, strings.Join(enabled, " "), strings.Join(m.dirs, " "))
	commands := m.allCommands()
	// The last command starts the units. An agent that already runs must also read the new files.
	commands = slices.Insert(commands, len(commands)-1, append([]string{"mkdir", "-p"}, m.dirs...), []string{"systemctl", "restart", agentUnit})
	for _, words := range commands {
		fmt.Fprintf(&b, "\t%s\n", strings.TrimSpace(shell.Command("", words...)))
	}
	return b.String() + "}\n\n"
}
