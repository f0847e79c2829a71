package cloudconfig

import (
	"slices"
	"strings"
)

// coreos-cloudinit applies its user data at every boot. It would overwrite an operator's changes,
// and enable units that the operator has disabled. So the user data only writes its files below
// classicDir. A script copies them to the machine, but only if the user data is new.
const (
	classicDir    = "/run/quorumd-user-data"
	classicScript = classicDir + "/apply.sh"
	classicUnit   = "quorumd-user-data.service"
)

// classicHead is the start of classicScript. The checksum includes the script itself, so it also
// changes with the commands.
const classicHead = `#!/bin/sh
# This script runs at every boot. It applies new user data once, so later changes on the machine stay.
set -eu
cd ` + classicDir + `
applied=/etc/quorumd/user-data.sha256
sum=$(find . -type f -exec sha256sum {} + | LC_ALL=C sort | sha256sum)
if [ "$(cat $applied 2>/dev/null)" = "$sum" ]; then exit 0; fi
find . -mindepth 2 -type f | while read -r file; do install -D -m "$(stat -c %a "$file")" "$file" "${file#.}"; done
`

// classicTail is the end of classicScript. After a power cut, the checksum must not exist without
// the files.
const classicTail = `sync
echo "$sum" >$applied
`

const classicService = `[Unit]
Description=Apply quorumd's user data if it is new

[Service]
Type=oneshot
ExecStart=/bin/sh ` + classicScript + `
Restart=on-failure
RestartSec=5s
`

// classicData is user data for coreos-cloudinit. Do not change the keys, because coreos-cloudinit
// silently ignores unknown keys.
type classicData struct {
	WriteFiles []writeFile `yaml:"write_files"`
	CoreOS     struct {
		Units []classicEntry `yaml:"units"`
	} `yaml:"coreos"`
}

type classicEntry struct {
	Name    string `yaml:"name"`
	Runtime bool   `yaml:"runtime"`
	Command string `yaml:"command"`
	Content string `yaml:"content"`
}

// renderClassic returns user data for coreos-cloudinit.
func renderClassic(m machine) ([]byte, error) {
	files := m.allFiles()
	for i := range files {
		files[i].path = classicDir + files[i].path
	}
	script := classicHead
	for _, command := range m.allCommands() {
		script += strings.Join(command, " ") + "\n"
	}
	var doc classicData
	doc.WriteFiles = writeFiles(append(files, file{path: classicScript, mode: 0o755, content: script + classicTail}))
	doc.CoreOS.Units = []classicEntry{{Name: classicUnit, Runtime: true, Command: "start", Content: classicService}}
	out, err := yamlOf(doc)
	return slices.Concat([]byte(cloudConfigHead), out), err
}
