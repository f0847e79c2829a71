package launch_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/quorumd/quorumd/units/launch"
)

// unitCase is a unit, and what etcd gets from it. DIR stands for the directory with the files.
type unitCase struct {
	name string
	// file is the content of DIR/file.
	file string
	// unit has one key in each line. The arguments of a command are separated by spaces, except that
	// the rest of the line after " -c " is one argument.
	unit string
	// want has the expected options. The name "dir" is the data directory on the host. A value that
	// begins with "?" is a part of the error.
	want map[string]string
}

type options = map[string]string

const withFile = "EnvironmentFile=DIR/file\nExecStart=/usr/bin/etcd $OPTS"

var unitCases = []unitCase{
	{"continued lines", "OPTS=\"--data-dir /var/lib/etcd/pg \\\n  --name n1 \\\n  --initial-cluster n1=http://10.0.0.11:2380\"\n", withFile,
		options{"dir": "/var/lib/etcd/pg", "name": "n1", "initial-cluster": "n1=http://10.0.0.11:2380"}},
	{"a comment after a value", `ETCD_DATA_DIR="/var/lib/etcd/pg"   # data`, withFile, options{"dir": "/var/lib/etcd/pg# data"}},
	{"line ends and spaces", "; x\r\n ETCD_NAME = 'n 1' \r\nETCD_DATA_DIR=/a  \r\n", withFile, options{"name": "n 1", "dir": "/a"}},
	{"lines that systemd ignores", "\ufeffETCD_NAME=n1\nexport ETCD_DATA_DIR=/a\n", withFile, options{"name": "", "dir": ""}},
	{"a variable in a file", "A=/a\nETCD_NAME=${A}\nOPTS=--data-dir=${A}\n", withFile, options{"name": "${A}", "dir": `?"${A}" is not an absolute path`}},
	{"quotes in a variable", `OPTS=--name 'n 1' --pre-vote --data-dir="/a b"`, withFile, options{"name": "n 1", "pre-vote": "true", "dir": "/a b"}},
	{"a comment that depends on the version", "# x \\\nETCD_NAME=n1\nETCD_DATA_DIR=/a\n", withFile, options{"name": "?DIR/file:2: a comment", "dir": "/a"}},
	{"Latin-1", "# \xe4\nETCD_DATA_DIR=/a\nETCD_NAME=\xe4\n", withFile, options{"name": "?DIR/file:3: the line is not valid UTF-8", "dir": "/a"}},
	{"Latin-1 in an optional file", "ETCD_DATA_DIR=/a\nA=\xe4\n", "EnvironmentFile=-DIR/file\nExecStart=etcd", options{"dir": ""}},
	{"a wildcard", "ETCD_NAME=file", "Environment=ETCD_NAME=unit\nEnvironmentFile=DIR/f*\nExecStart=etcd", options{"name": "file"}},
	{"a missing file", "", "EnvironmentFile=DIR/none\nExecStart=etcd --name ${NAME} --data-dir /a", options{"name": "?DIR/none: no such file", "dir": "/a"}},
	{"variables in the command", "", "Environment=A=/mnt\nExecStart=etcd -data-dir=${A}/etcd --name=$A$$ --wal-dir=${HOME}", options{"dir": "/mnt/etcd", "name": "$A$", "wal-dir": "?$HOME"}},
	{"a flag and a variable", "", "Environment=ETCD_DATA_DIR=/env\nExecStart=etcd --data-dir=/a --data-dir /b", options{"dir": "/b"}},
	{"a working directory", "", "WorkingDirectory=/srv\nExecStart=etcd --data-dir=data", options{"dir": "/srv/data"}},
	{"PassEnvironment", "ETCD_DATA_DIR=/a", "PassEnvironment=ETCD_NAME ETCD_DATA_DIR\n" + withFile, options{"name": "?PassEnvironment=", "dir": "/a"}},
	{"a file that the unit writes", "", "EnvironmentFile=-DIR/none\nExecStartPre=sh -c hostname -i >DIR/none\nExecStart=etcd --name ${NAME} --data-dir /a", options{"name": "?does not exist yet", "dir": "/a"}},
	{"set-environment", "", "ExecStartPre=sh -c systemctl set-environment ETCD_NAME=$(hostname)\nExecStart=etcd --data-dir /a", options{"name": "?set-environment sets ETCD_NAME", "dir": "/a"}},

	{"BindPaths", "data-dir: /var/lib/etcd/a", "BindPaths=/data:/var/lib/etcd\nBindPaths=DIR/file:/etc/etcd.yaml\nExecStart=etcd --config-file /etc/etcd.yaml", options{"dir": "/data/a"}},
	{"BindPaths of other directories", "", "BindPaths=/data:/var/lib/e\nBindPaths=-DIR/none:/var\nExecStart=etcd --data-dir /var/lib/etcd", options{"dir": "/var/lib/etcd"}},
	{"BindPaths and Docker", "", "BindPaths=/data:/srv\nExecStart=docker run -v /srv:/a etcd --data-dir /a", options{"dir": "/srv"}},
	{"BindPaths and podman", "", "BindPaths=/data:/srv\nExecStart=podman run -v /srv:/a etcd --data-dir /a", options{"dir": "/data"}},
	{"two mounts at one place", "", "BindPaths=/data:/var/lib/etcd\nStateDirectory=etcd\nExecStart=etcd --data-dir /var/lib/etcd", options{"dir": "?two directories"}},
	{"RootDirectory", "", "RootDirectory=/jail\nWorkingDirectory=/srv\nExecStart=/bin/etcd --data-dir data", options{"dir": "/jail/srv/data", "program": "/jail/bin/etcd"}},
	{"RootImage", "", "RootImage=/etcd.raw\nExecStart=/bin/etcd --data-dir /a", options{"dir": "?RootImage=", "program": ""}},
	{"RootImage and StateDirectory", "", "RootImage=/etcd.raw\nStateDirectory=etcd\nExecStart=etcd --data-dir ${STATE_DIRECTORY}", options{"dir": "/var/lib/etcd"}},
	{"TemporaryFileSystem", "", "TemporaryFileSystem=/var\nExecStart=etcd --data-dir /var/lib/etcd", options{"dir": "?TemporaryFileSystem="}},
	{"containerd", "", "ExecStart=ctr run --mount type=bind,src=/srv,dst=/a etcd:v3.6.16 etcd /usr/local/bin/etcd --data-dir /a --name n1", options{"dir": "?the mounts of ctr", "name": "n1"}},

	{"a configuration file", "name: a\nname: b\ndata-dir: /srv\nwal-dir:\n", "Environment=ETCD_WAL_DIR=/wal\nExecStart=etcd --data-dir=/flag --config-file=DIR/file", options{"name": "b", "dir": "/srv", "wal-dir": ""}},
	{"TLS in a configuration file", "client-transport-security: {cert-file: /a}\npeer-transport-security: {cert-file: /b}", "ExecStart=etcd --config-file=DIR/file", options{"cert-file": "/a", "peer-cert-file": "/b", "key-file": ""}},
	{"a broken configuration file", "name: a\n\tb", "Environment=ETCD_CONFIG_FILE=DIR/file\nExecStart=etcd", options{"name": "?DIR/file: yaml: line 2"}},
	{"a configuration file in a container", "data-dir: /data", "ExecStart=docker run -v DIR:/etc/etcd:ro -v /srv:/data etcd etcd --config-file /etc/etcd/file", options{"dir": "/srv"}},

	{"a shell", "", `ExecStart=/bin/bash -c GOMAXPROCS=$(nproc) exec /usr/bin/etcd --name=$(hostname -s) --data-dir="/var/lib/etcd2"`, options{"dir": "/var/lib/etcd2", "name": `?"$(hostname ..."`}},
	{"variables in variables", "A=/srv\nexport ETCD_DATA_DIR=$A/${B:-etcd} # data\nETCD_NAME=local\n", "ExecStart=sh -c . DIR/file && exec etcd", options{"dir": "/srv/etcd", "name": ""}},
	{"set -a", "A=1\nETCD_NAME=`hostname`\nETCD_DATA_DIR=/a\n", "ExecStart=sh -c set -a; . DIR/file; etcd 2>&1 | tee log", options{"dir": "/a", "name": "?DIR/file:2: only the shell"}},
	{"a condition", "", "ExecStart=sh -c D=/a; test -d /b && D=/b; etcd --data-dir $D --name n1", options{"dir": "?depends on a condition", "name": "n1"}},
	{"two branches", "", "ExecStart=sh -c if test -d /a; then etcd --data-dir /a --name a; else etcd --data-dir /a --name b; fi", options{"dir": "/a", "name": "?depends on a condition"}},
	{"a script that sources itself", ". DIR/file; . DIR/file", "ExecStart=sh -c . DIR/file; etcd --name n1", options{"name": ""}},
	{"env and nice", "", "Environment=ETCD_NAME=n1\nExecStart=/usr/bin/nice -n -5 /usr/bin/env ETCD_DATA_DIR=/a /usr/bin/etcd", options{"name": "n1", "dir": "/a"}},
	{"su", "", "ExecStart=/bin/su etcd -c exec etcd --data-dir /a", options{"dir": "/a"}},
	{"Flatcar", "", "Environment=ETCD_DATA_DIR=/var/lib/etcd\nExecStart=/usr/lib/flatcar/etcd-wrapper $ETCD_OPTS --name=n1", options{"dir": "/var/lib/etcd", "name": "n1"}},

	{"--mount", "", "ExecStart=/usr/bin/docker run --rm --name etcd --net host --mount type=bind,source=/var/lib/etcd/pg,destination=/etcd-data etcd:v3.6.16 /usr/local/bin/etcd --data-dir /etcd-data",
		options{"dir": "/var/lib/etcd/pg", "name": ""}},
	{"nested volumes", "", "ExecStart=docker run -itv/mnt:/var/lib/:Z --volume=/b:/var/lib/etcd2 -v /:/ --env ETCD_DATA_DIR=/var/lib/etcd etcd", options{"dir": "/mnt/etcd"}},
	{"a named volume", "", "ExecStart=docker run -v /srv:/ -v etcd:/data etcd --data-dir /data --name n1", options{"dir": `?of the type "volume"`, "name": "n1"}},
	{"no volume", "", "ExecStart=docker run etcd --data-dir /data", options{"dir": "?has no mount"}},
	{"--env-file", "ETCD_NAME=\"n1\" # x\r\n#\nETCD_DATA_DIR\nETCD_WAL_DIR=/file", "Environment=ETCD_DATA_DIR=/a\nEnvironment=ETCD_PRE_VOTE=true\n" +
		"ExecStartPre=docker run -d --name etcd -e ETCD_WAL_DIR=/e --env-file DIR/file -v /srv:/a etcd\nExecStart=docker logs -f etcd",
		options{"name": `"n1" # x`, "dir": "/srv", "wal-dir": "/e", "pre-vote": ""}},
	{"--env without a variable to pass", "ETCD_NAME=n1", "ExecStart=docker run --env-file DIR/file -e ETCD_NAME etcd", options{"name": "n1"}},
	{"a quadlet", "", "Environment=ETCD_DATA_DIR=/var/lib/etcd\nExecStart=/usr/bin/podman run --name etcd-member --cidfile=/run/etcd.cid --replace --rm --cgroups=split --network host " +
		"--sdnotify=container -d --cap-drop all --read-only -v /srv:/var/lib/etcd:Z --env=ETCD_* etcd:v3.6.16 /usr/local/bin/etcd", options{"dir": "/srv"}},
	{"a container that prepares", "", "ExecStartPre=docker run --rm -e ETCD_NAME=a etcd\nExecStart=/opt/bin/etcd --data-dir /a", options{"name": "", "dir": "/a"}},
	{"a shell in a container", "", "ExecStart=docker run -v /srv:/a -e D=/a --entrypoint /bin/sh etcd -c etcd --data-dir $D --name $HOSTNAME", options{"dir": "/srv", "name": "?$HOSTNAME"}},
	{"a new option", "", "ExecStart=docker run --new=1 --newer --rm etcd --name n1", options{"name": "n1"}},
	{"a new option before the image", "", "ExecStart=docker run --new etcd --name n1", options{"name": "", "unseen": `?option "--new" has a value`}},
}

// load writes the file of a case, and returns the unit as systemd would report it.
func load(t testing.TB, dir, file, unit string) launch.Unit {
	t.Helper()
	unit = strings.ReplaceAll(unit, "DIR/", dir+"/")
	unit = strings.ReplaceAll(unit, " DIR:", " "+dir+":")
	u := launch.Unit{Name: "etcd.service", Sources: []string{filepath.Join(dir, "etcd.service")}}
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "file"), []byte(strings.ReplaceAll(file, "DIR/", dir+"/")), 0o600), os.WriteFile(u.Sources[0], []byte(unit), 0o600)); err != nil {
		t.Fatal(err)
	}
	for line := range strings.SplitSeq(unit, "\n") {
		key, value, _ := strings.Cut(line, "=")
		words, script, hasScript := strings.Cut(value, " -c ")
		command := launch.Command{Argv: strings.Fields(words)}
		if hasScript {
			command.Argv = append(command.Argv, "-c", script)
		}
		switch key {
		case "Environment":
			u.Environment = append(u.Environment, value)
		case "EnvironmentFile":
			path, optional := strings.CutPrefix(value, "-")
			u.EnvironmentFiles = append(u.EnvironmentFiles, launch.EnvironmentFile{Path: path, Optional: optional})
		case "WorkingDirectory":
			u.WorkingDirectory = value
		case "PassEnvironment":
			u.PassEnvironment = strings.Fields(value)
		case "StateDirectory":
			u.StateDirectory = strings.Fields(value)
		case "TemporaryFileSystem":
			u.TemporaryFileSystems = strings.Fields(value)
		case "RootDirectory":
			u.RootDirectory = value
		case "RootImage":
			u.RootImage = value
		case "BindPaths":
			paths, optional := strings.CutPrefix(value, "-")
			source, target, _ := strings.Cut(paths, ":")
			u.Binds = append(u.Binds, launch.Bind{Source: source, Target: target, Optional: optional})
		case "ExecStartPre":
			u.StartPre = append(u.StartPre, command)
		case "ExecStart":
			u.Start = append(u.Start, command)
		}
	}
	return u
}

func TestRead(t *testing.T) {
	dir := t.TempDir()
	for _, c := range unitCases {
		etcd := launch.Read(load(t, dir, c.file, c.unit))
		for name, want := range c.want {
			got := etcd.Option(name)
			switch name {
			case "dir":
				got = etcd.Path("data-dir")
			case "program":
				got = launch.Setting{Text: etcd.Program}
			case "unseen":
				got = launch.Setting{Err: etcd.Unseen}
			}
			if cause, unknown := strings.CutPrefix(strings.ReplaceAll(want, "DIR/", dir+"/"), "?"); !unknown && (got.Text != want || got.Err != nil) ||
				unknown && (got.Text != "" || got.Err == nil || !strings.Contains(got.Err.Error(), cause)) {
				t.Errorf("%s: %s is %+v, want %q", c.name, name, got, want)
			}
		}
	}
}

// TestUsesDefaults checks that etcd's defaults apply only if no setting can be hidden.
func TestUsesDefaults(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/etcd", []byte("#!/bin/sh\ndocker run --env-file /etc/etcd.env etcd\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for unit, want := range map[string]bool{
		"EnvironmentFile=-DIR/none\nExecStartPre=mkdir /a\nExecStart=etcd":                   true,
		"EnvironmentFile=-/run/none/etcd.env\nExecStartPre=/opt/bin/prepare\nExecStart=etcd": false,

		"ExecStart=DIR/etcd":                        false,
		"ExecStart=etcd $OPTS":                      true,
		"EnvironmentFile=-DIR/none\nExecStart=etcd": true,
		"ExecStart=sh -c A=$(nproc) etcd":           true,
		"EnvironmentFile=DIR/none\nExecStart=etcd":  false,
		"ExecStart=sh -c etcd $(cat flags)":         false,
		"ExecStart=sh -c export $(cat file); etcd":  false,
		"ExecStart=sh -c . DIR/none; etcd":          false,
		"ExecStart=sh -c etcd (":                    false,
		"ExecStart=docker run etcd etcd":            false,
		"ExecStart=/opt/bin/start-etcd":             false,
	} {
		if got := launch.Read(load(t, dir, "", unit)).UsesDefaults(); got != want {
			t.Errorf("%q: UsesDefaults returned %t, want %t", unit, got, want)
		}
	}
}

// TestReports checks that faults, notes and unknown values name their file and line.
func TestReports(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(syscall.Mkfifo(dir+"/pipe", 0o600), os.WriteFile(dir+"/huge", nil, 0o600), os.Truncate(dir+"/huge", 3<<30)); err != nil {
		t.Fatal(err)
	}
	const docker = "ExecStart=docker run --env-file DIR/file etcd"
	for _, c := range []struct{ file, unit, want string }{
		{"A=1\nexport ETCD_NAME=n1", withFile, "DIR/file:2: systemd ignores this line"},
		{"\xff\xfeA\x00=\x00", withFile, "DIR/file:1: the line has a zero byte"},
		{"A=1\nETCD_NAME=\"n1\"", docker, "DIR/file:2: --env-file keeps quotes"},
		{"ETCD_NAME=n1 ", docker, "DIR/file:1: --env-file keeps"},
		{"ETCD_NAME=n1\rA=1\r", docker, "DIR/file:1: --env-file keeps"},
		{`ETCD_NAME="n1"  # first`, withFile, "DIR/file:1: systemd keeps a comment"},
		{"A=1\nB =1", docker, "DIR/file:2: the container does not start"},
		{"A=1\nif", "ExecStart=sh -c . DIR/file; etcd", "DIR/file:2:1: "},
		{"", "ExecStart=\nExecStart=sh -c etcd --name $(hostname)", "DIR/etcd.service:2: only the shell"},
		{"", "EnvironmentFile=DIR/pipe", "DIR/pipe is not a regular file"},
		{"", "EnvironmentFile=DIR/huge", "DIR/huge is too large: must have at most 1048576 bytes"},
		{"", "ExecStart=docker run --env-file DIR/huge etcd", "DIR/huge is too large"},
		{"", "ExecStart=etcd --config-file DIR/huge", "DIR/huge is too large"},
		{"", "ExecStart=sh -c . DIR/huge; etcd", "at most 65536 bytes"},
		{"", "ExecStart=sh -c A=a" + strings.Repeat("; A=$A$A", 99), "too long or too deeply nested"},
	} {
		u := load(t, dir, c.file, c.unit)
		u.Start = u.Start[max(0, len(u.Start)-1):] // systemd applies the empty ExecStart=
		etcd := launch.Read(u)
		err := errors.Join(append(etcd.Notes, etcd.Fault, etcd.Unseen, etcd.Option("name").Err)...)
		if want := strings.ReplaceAll(c.want, "DIR", dir); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: got the reports %v, want one with %q", c.unit, err, want)
		}
	}
}
