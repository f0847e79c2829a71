package cloudconfig_test

import (
	"encoding/base64"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/backup/backupkey"
	"github.com/quorumd/quorumd/agent/config"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

func TestTemplatesNameTheBackupKey(t *testing.T) {
	for format, want := range map[cloudconfig.Format]string{cloudconfig.Terraform: "${var.name}", cloudconfig.CloudFormation: "payments"} {
		d, _ := deployments(format)
		files, err := d.Files(cloudconfig.WithEncryption(d.Config(), config.BackupEncryption{KeyParameter: d.BackupKeyParameter()}), "")
		all := ""
		for _, f := range files {
			all += string(f.Content)
		}
		if n := strings.Count(all, ":parameter/quorumd/"+want+"/backup-key"); n != 3 || d.Module && strings.Contains(all, d.BackupKeyParameter()) {
			t.Errorf("%s: %d statements name the cluster's own parameter, error %v; want three, and no fixed name in a module", format, n, err)
		}
		if _, err := d.Files(cloudconfig.WithEncryption(d.Config(), config.BackupEncryption{KeyParameter: "/other"}), ""); err == nil {
			t.Errorf("%s accepts the parameter of another cluster", format)
		}
	}
}

func machineFilesWith(t *testing.T, key string) map[string]string {
	d := cloudconfig.Deployment{Name: "etcd", Machines: &cloudconfig.Machines{Nodes: []string{"a=10.0.0.1"}}}
	files, err := d.MachineFiles(cloudconfig.MachineInput{Config: cloudconfig.WithEncryption(d.MachinesConfig(), config.BackupEncryption{KeyFile: cloudconfig.MachineBackupKey}),
		Own: []cloudconfig.File{{Name: cloudconfig.BackupKeyFile, Content: []byte(key)}, {Name: "copy", Content: []byte(key)}, {Name: "other", Content: []byte("control")}}})
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	for _, f := range files {
		all[f.Name] = string(f.Content)
	}
	return all
}

func TestOnlyTheScriptHasTheBackupKey(t *testing.T) {
	key, _, _ := backupkey.Prepend("")
	for name, content := range machineFilesWith(t, key) {
		has := func(text string) bool {
			return strings.Contains(content, text) || strings.Contains(content, base64.StdEncoding.EncodeToString([]byte(text)))
		}
		if has(key) != (name == cloudconfig.ScriptFile) || !has("control") {
			t.Errorf("%s has the key: %t, and another file: %t", name, has(key), has("control"))
		}
	}
}

func TestScriptLosesNoBackupKey(t *testing.T) {
	a, _, _ := backupkey.Prepend("")
	b, _, _ := backupkey.Prepend("")
	functions := regexp.MustCompile(`(?s)# keys_in .*# check_agent`).FindString(machineFilesWith(t, a)[cloudconfig.ScriptFile])
	for name, c := range map[string]struct {
		machine, script string
		// before runs on the machine, which has a CA and data.
		before   string
		refuses  bool
		archives int
	}{
		"a new machine":         {script: a},
		"a new key":             {machine: a, script: b + a},
		"an outdated script":    {machine: b + a, script: a, refuses: true},
		"a replaced key on top": {machine: b + a, script: a + b, refuses: true},
		"a removed key":         {machine: b + a, script: b, archives: 1},
		"no encryption":         {machine: a},
		"another directory":     {machine: a, script: b, before: "rm ca data", archives: 1},
		"that with its CA":      {machine: a, script: b, before: "rm data", refuses: true},
		"that with its data":    {machine: a, script: b, before: "rm ca", refuses: true},
	} {
		cmd := exec.Command("sh", "-euc", "work=. backup_key=key ca=ca cluster=etcd; refuse() { exit 1; }; sync() { :; }; has_data() { [ -e data ]; }; touch ca data\n"+
			c.before+"\n"+functions+"\ncheck_backup_key; archive_backup_key")
		cmd.Dir = t.TempDir()
		for file, text := range map[string]string{"key": c.machine, "rootkey": c.script} {
			if text != "" && os.WriteFile(filepath.Join(cmd.Dir, file), []byte(text), 0o600) != nil {
				t.Fatal("cannot write", file)
			}
		}
		out, err := cmd.CombinedOutput()
		if archives, _ := filepath.Glob(cmd.Dir + "/key.old-*"); (err != nil) != c.refuses || len(archives) != c.archives || len(out) > 0 {
			t.Errorf("%s: got the error %v, the archives %v, and the output %q", name, err, archives, out)
		}
	}
}
