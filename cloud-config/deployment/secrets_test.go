package deployment

import (
	"os"
	"path/filepath"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestSecretsMoveAfterInterruption begins with each set of files that an interrupted run can have moved.
func TestSecretsMoveAfterInterruption(t *testing.T) {
	names := []string{"agent.env", "ca.pem", "ca.pem.old-1234abcd", "files/backup.key", "files/pre-reboot.d/10-drain"}
	links := map[string][2]string{"own.ign": {"../shared", "shared"}, "files/outer": {"../../shared", "shared"}, "files/inner": {"backup.key", "files/backup.key"}}
	for moved := range 1 << len(names) {
		dir := filepath.Join(t.TempDir(), "etcd")
		write := func(path, content string) {
			must(t, os.MkdirAll(filepath.Dir(path), 0o700))
			must(t, os.WriteFile(path, []byte(content), 0o600))
		}
		want := map[string]string{}
		for i, name := range names {
			if want[name] = name; moved&(1<<i) == 0 {
				write(filepath.Join(dir, name), name)
			} else {
				write(inSecrets(dir, name), name)
			}
		}
		write(filepath.Join(dir, "../shared"), "shared")
		write(filepath.Join(dir, ignoreFile), "# Several files here contain the key of the CA.\n*\n")
		must(t, os.MkdirAll(filepath.Join(dir, "files"), 0o700))
		for name, link := range links {
			must(t, os.Symlink(link[0], filepath.Join(dir, name)))
			want[name] = link[1]
		}
		if moved%2 == 1 { // the new link exists, and the old one, too
			must(t, os.Symlink("../../shared", inSecrets(dir, "own.ign")))
		}
		for range 2 {
			must(t, Command{Say: func(string, ...any) {}}.keepSecretsApart(dir))
		}
		for name, content := range want {
			got, _ := os.ReadFile(inSecrets(dir, name))
			linked, _ := os.ReadFile(filepath.Join(dir, name))
			if string(got) != content || string(linked) != content && name != "ca.pem.old-1234abcd" {
				t.Errorf("after %05b, %s has %q, and %q at its earlier path", moved, name, got, linked)
			}
		}
		if got, _ := os.ReadFile(filepath.Join(dir, ignoreFile)); string(got) != settingsForGit {
			t.Errorf("%s has %q", ignoreFile, got)
		}
	}
}

func TestRulesThatGitCannotRead(t *testing.T) {
	for saved, want := range map[string]string{
		"\n":                     settingsForGit,
		"# mine\r/*\r":           "# mine\n/*\n",
		"\xff\xfe*\x00\n\x00":    "*\n",
		"# for Windows\r\n*\r\n": "# for Windows\r\n*\r\n",
	} {
		dir := t.TempDir()
		must(t, os.WriteFile(filepath.Join(dir, "ca.pem"), nil, 0o600))
		must(t, os.WriteFile(filepath.Join(dir, ignoreFile), []byte(saved), 0o644))
		must(t, Command{Say: func(string, ...any) {}}.keepSecretsApart(dir))
		if got, _ := os.ReadFile(filepath.Join(dir, ignoreFile)); string(got) != want {
			t.Errorf("%q has become %q, want %q", saved, got, want)
		}
	}
}
