package cloudconfig

import (
	"fmt"
	"path"
	"slices"
)

const cloudConfigHead = "#cloud-config\n"

// writeFile is an entry of write_files, for cloud-init and coreos-cloudinit.
type writeFile struct {
	Path        string `yaml:"path"`
	Owner       string `yaml:"owner"`
	Permissions string `yaml:"permissions"`
	Content     string `yaml:"content"`
}

func writeFiles(files []file) []writeFile {
	out := make([]writeFile, len(files))
	for i, f := range files {
		out[i] = writeFile{f.path, "root:root", fmt.Sprintf("%#o", f.mode), f.content}
	}
	return out
}

// allFiles returns the files of a machine, including its units and drop-ins.
func (m machine) allFiles() []file {
	files := slices.Clone(m.files)
	for _, u := range m.units {
		if u.content != "" {
			files = append(files, file{path: path.Join(unitDir, u.name), mode: 0o644, content: u.content})
		}
		for _, d := range u.dropIns {
			files = append(files, file{path: path.Join(unitDir, u.name+".d", d.name), mode: 0o644, content: d.content})
		}
	}
	return files
}

// allCommands returns the commands that set up a running machine after its files were written. The
// units exist too late for the first boot, so the commands also start them. They use --no-block,
// because some units start only after the boot has finished.
func (m machine) allCommands() [][]string {
	var mask, enable, start []string
	for _, u := range m.units {
		if u.masked {
			mask = append(mask, u.name)
		}
		if u.enabled {
			enable = append(enable, u.name)
		}
		if u.start {
			start = append(start, u.name)
		}
	}
	run := slices.Clone(m.commands)
	if len(mask) > 0 {
		run = append(run, append([]string{"systemctl", "mask", "--now"}, mask...))
	}
	return append(run,
		[]string{"systemctl", "daemon-reload"},
		append([]string{"systemctl", "enable"}, enable...),
		append([]string{"systemctl", "start", "--no-block"}, start...))
}

// mergeHow keeps the files and commands of the earlier parts of multipart user data. By default,
// cloud-init replaces their lists, whatever those parts ask for.
const mergeHow = "list(append)+dict(no_replace,recurse_list)+str()"

// renderCloudInit returns user data for cloud-init.
func renderCloudInit(m machine) ([]byte, error) {
	doc := struct {
		MergeHow   string      `yaml:"merge_how"`
		WriteFiles []writeFile `yaml:"write_files"`
		RunCmd     [][]string  `yaml:"runcmd"`
	}{mergeHow, writeFiles(m.allFiles()), m.allCommands()}
	out, err := yamlOf(doc)
	return slices.Concat([]byte(cloudConfigHead), out), err
}
