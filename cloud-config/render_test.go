package cloudconfig_test

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"github.com/quorumd/quorumd/agent/config"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/units"
)

// provided maps the path of each file and unit in the user data to its content. Downloaded files
// have the content "".
type provided map[string]string

const systemDir = "/etc/systemd/system/"

func fromIgnition(t *testing.T, text string) provided {
	t.Helper()
	var doc struct {
		Storage struct {
			Files []struct {
				Path     string
				Contents struct{ Source string }
			}
		}
		Systemd struct {
			Units []struct {
				Name, Contents string
				DropIns        []struct{ Name, Contents string } `json:"dropins"`
			}
		}
	}
	if err := json.Unmarshal([]byte(text), &doc); err != nil {
		t.Fatal(err)
	}
	got := provided{}
	for _, f := range doc.Storage.Files {
		content := ""
		if data, ok := strings.CutPrefix(f.Contents.Source, "data:;base64,"); ok {
			raw, err := base64.StdEncoding.DecodeString(data)
			if err != nil {
				t.Fatal(err)
			}
			content = string(raw)
		}
		got[f.Path] = content
	}
	for _, u := range doc.Systemd.Units {
		if u.Contents != "" {
			got[systemDir+u.Name] = u.Contents
		}
		for _, d := range u.DropIns {
			got[systemDir+u.Name+".d/"+d.Name] = d.Contents
		}
	}
	return got
}

// cloudInitDoc contains the keys of cloud-init that this project uses.
type cloudInitDoc struct {
	MergeHow   string `yaml:"merge_how"`
	WriteFiles []struct {
		Path, Owner, Permissions, Content string
	} `yaml:"write_files"`
	RunCmd [][]string `yaml:"runcmd"`
}

// classicDoc contains the keys that Flatcar's coreos-cloudinit supports in May 2026, according to
// its source files config/file.go and config/unit.go. Add a key only if coreos-cloudinit supports
// it.
type classicDoc struct {
	WriteFiles []struct {
		Encoding    string `yaml:"encoding"`
		Content     string `yaml:"content"`
		Owner       string `yaml:"owner"`
		Path        string `yaml:"path"`
		Permissions string `yaml:"permissions"`
	} `yaml:"write_files"`
	CoreOS struct {
		Units []struct {
			Name    string `yaml:"name"`
			Mask    bool   `yaml:"mask"`
			Enable  bool   `yaml:"enable"`
			Runtime bool   `yaml:"runtime"`
			Content string `yaml:"content"`
			Command string `yaml:"command"`
			DropIns []struct {
				Name    string `yaml:"name"`
				Content string `yaml:"content"`
			} `yaml:"drop_ins"`
		} `yaml:"units"`
	} `yaml:"coreos"`
}

// decodeUserData decodes user data into doc. It returns an error for unknown keys, because
// cloud-init and coreos-cloudinit would silently ignore them.
func decodeUserData(text string, doc any) error {
	if !strings.HasPrefix(text, "#cloud-config\n") {
		return errors.New("the first line is not #cloud-config")
	}
	dec := yaml.NewDecoder(strings.NewReader(text))
	dec.KnownFields(true)
	return dec.Decode(doc)
}

func fromCloudInit(t *testing.T, text string) provided {
	t.Helper()
	var doc cloudInitDoc
	if err := decodeUserData(text, &doc); err != nil {
		t.Fatal(err)
	}
	got := provided{}
	for _, f := range doc.WriteFiles {
		got[f.Path] = f.Content
	}
	return got
}

// classicDir is where the classic format writes its files, before its script copies them.
const classicDir = "/run/quorumd-user-data"

func fromClassic(t *testing.T, text string) (provided, classicDoc) {
	t.Helper()
	var doc classicDoc
	if err := decodeUserData(text, &doc); err != nil {
		t.Fatal(err)
	}
	got := provided{}
	for _, f := range doc.WriteFiles {
		got[strings.TrimPrefix(f.Path, classicDir)] = f.Content
	}
	return got, doc
}

func render(t *testing.T, f cloudconfig.Format, o cloudconfig.Options) string {
	t.Helper()
	out, err := cloudconfig.Render(f, o)
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}

// TestFormatsAgree checks that every format provides the agent's unit, the unchanged configuration,
// and the guard drop-in with the configured state directory.
func TestFormatsAgree(t *testing.T) {
	o := cloudconfig.Options{Binary: cloudconfig.Download{Present: true}, Config: []byte(configured)}
	generic := o
	generic.Etcd.Present = true
	classic, _ := fromClassic(t, render(t, cloudconfig.CloudConfig, o))
	cloudInit := fromCloudInit(t, render(t, cloudconfig.CloudInit, generic))
	for name, got := range map[string]provided{
		"ignition":     fromIgnition(t, render(t, cloudconfig.Ignition, o)),
		"fcos":         fromIgnition(t, render(t, cloudconfig.FCOS, o)),
		"cloud-config": classic,
		"cloud-init":   cloudInit,
	} {
		if d := cmp.Diff(configured, got[config.DefaultPath]); d != "" {
			t.Errorf("%s: quorumd.yaml on the machine (-want +got):\n%s", name, d)
		}
		bin := "/opt/bin/"
		if name == "fcos" {
			bin = "/usr/local/bin/"
		}
		for _, unit := range []string{"quorumd.service", "quorumd-shutdown.service"} {
			text := strings.ReplaceAll(got[systemDir+unit], bin, "/opt/bin/")
			if d := cmp.Diff(settings(t, unit), significant(text)); d != "" {
				t.Errorf("%s: %s (-want +got):\n%s", name, unit, d)
			}
		}
		want := "ConditionPathExists=/var/lib/payments-agent/etcd-allowed"
		if guard := got[systemDir+"etcd-member.service.d/10-quorumd-guard.conf"]; !strings.Contains(guard, want) {
			t.Errorf("%s: the guard drop-in is %q, must contain %s", name, guard, want)
		}
		// If the leader hangs during its stop, the other members elect no new leader until systemd
		// kills the old leader. So etcd's unit must have a short stop timeout.
		etcd := ""
		for path, content := range got {
			if strings.Contains(path, "/etcd-member.") {
				etcd += content
			}
		}
		if !strings.Contains(etcd, "\nTimeoutStopSec=20s\n") {
			t.Errorf("%s: etcd's unit lacks TimeoutStopSec=20s, so an etcd that hangs stops too late", name)
		}
		if !strings.Contains(etcd, "\nOOMScoreAdjust=-900\n") && !strings.Contains(etcd, "echo -900 >/proc/") {
			t.Errorf("%s: etcd has no OOM score of -900, so the kernel kills it first if memory is short", name)
		}
	}
	if d := cmp.Diff(settings(t, "etcd-member.service"), significant(cloudInit[systemDir+"etcd-member.service"])); d != "" {
		t.Errorf("cloud-init: etcd's unit (-want +got):\n%s", d)
	}
	if _, ok := classic[systemDir+"etcd-member.service"]; ok {
		t.Error("cloud-config: the user data replaces Flatcar's own etcd unit, want only drop-ins")
	}
	if d := cmp.Diff(settings(t, "20-quorumd-stop.conf"), significant(classic[systemDir+"etcd-member.service.d/20-quorumd-stop.conf"])); d != "" {
		t.Errorf("cloud-config: stop commands of Flatcar's etcd (-want +got):\n%s", d)
	}
}

// TestFedoraCoreOSWithoutOpt checks that the user data for Fedora CoreOS puts nothing into /opt,
// because older releases do not let systemd execute files there.
func TestFedoraCoreOSWithoutOpt(t *testing.T) {
	text := render(t, cloudconfig.FCOSButane, cloudconfig.Options{Binary: download()})
	if strings.Contains(text, "/opt") || !strings.Contains(text, "path: /usr/local/bin/quorumd") {
		t.Errorf("the user data must put the binary into /usr/local/bin and must not use /opt:\n%s", text)
	}
}

// TestQuadletKeys checks the quadlet's keys, because podman ignores a quadlet with an unknown key.
func TestQuadletKeys(t *testing.T) {
	// Keys of [Container] in podman 4.4, the first version with quadlets.
	known := strings.Fields(`AddCapability AddDevice Annotation ContainerName DropCapability Environment EnvironmentFile
		EnvironmentHost Exec ExposeHostPort Group Image Label Network NoNewPrivileges Notify PodmanArgs PublishPort ReadOnly
		RemapGid RemapUid RemapUidSize RemapUsers RunInit SeccompProfile Timezone User VolatileTmp Volume`)
	got := fromIgnition(t, render(t, cloudconfig.FCOS, cloudconfig.Options{Binary: download()}))
	_, text, found := strings.Cut(got["/etc/containers/systemd/etcd-member.container"], "[Container]\n")
	text, _, ended := strings.Cut(text, "\n[")
	if !found || !ended {
		t.Fatalf("the quadlet has no section [Container] with another section after it: %q", text)
	}
	for _, line := range significant(text) {
		if key, _, _ := strings.Cut(line, "="); !slices.Contains(known, key) {
			t.Errorf("podman 4.4 does not support the key in the quadlet's line %s", line)
		}
	}
}

// TestWorkerWithoutEtcd checks that the user data of a worker installs the agent but not etcd.
func TestWorkerWithoutEtcd(t *testing.T) {
	o := cloudconfig.Options{Binary: download(), Config: []byte(worker)}
	classic, _ := fromClassic(t, render(t, cloudconfig.CloudConfig, o))
	cloudInit := fromCloudInit(t, render(t, cloudconfig.CloudInit, o))
	for name, got := range map[string]provided{
		"ignition":     fromIgnition(t, render(t, cloudconfig.Ignition, o)),
		"fcos":         fromIgnition(t, render(t, cloudconfig.FCOS, o)),
		"cloud-config": classic,
		"cloud-init":   cloudInit,
	} {
		for path, content := range got {
			if strings.Contains(path, "etcd-member") || strings.Contains(path, "sysusers") || strings.Contains(content, "ETCD_") {
				t.Errorf("%s: the user data of a worker contains %s, which is only for etcd", name, path)
			}
		}
		if _, ok := got[systemDir+"quorumd.service"]; !ok || got[config.DefaultPath] != worker {
			t.Errorf("%s: the user data of a worker lacks the agent's unit or its configuration", name)
		}
	}
}

// TestZincati checks that Zincati requests its lock at the agent's address. If the agent serves no
// locks, or reboots are off, Zincati must install no updates.
func TestZincati(t *testing.T) {
	for _, tt := range []struct{ config, want string }{
		{"", "[updates]\nstrategy = \"fleet_lock\"\n\n[updates.fleet_lock]\nbase_url = \"http://127.0.0.1:2383/\"\n"},
		{"listen: {fleetlock: \"[::1]:99\"}\n", "base_url = \"http://[::1]:99/\"\n"},
		{"listen: {fleetlock: \"\"}\n", "[updates]\nenabled = false\n"},
		{"reboot: {strategy: \"off\"}\n", "enabled = false\nstrategy = \"fleet_lock\"\n\n[updates.fleet_lock]\nbase_url = \"http://127.0.0.1:2383/\"\n"},
		{worker, "[identity]\ngroup = \"web.blue\"\n"},
	} {
		got := fromIgnition(t, render(t, cloudconfig.FCOS, cloudconfig.Options{Binary: download(), Config: []byte(tt.config)}))
		if toml := got["/etc/zincati/config.d/55-quorumd.toml"]; !strings.HasSuffix(toml, tt.want) {
			t.Errorf("with the configuration %q, Zincati's configuration is\n%s\nbut must end with\n%s", tt.config, toml, tt.want)
		}
	}
}

// TestZincatiByHand checks that the file for an installation by hand equals the one in the user data.
func TestZincatiByHand(t *testing.T) {
	byHand, err := os.ReadFile("../units/55-quorumd.toml")
	if err != nil {
		t.Fatal(err)
	}
	got := fromIgnition(t, render(t, cloudconfig.FCOS, cloudconfig.Options{Binary: download()}))
	if d := cmp.Diff(string(byHand), got["/etc/zincati/config.d/55-quorumd.toml"]); d != "" {
		t.Errorf("Zincati's configuration (-units/55-quorumd.toml +user data):\n%s", d)
	}
}

// settings returns the lines of a file in package units, without comments and empty lines.
func settings(t *testing.T, name string) []string {
	t.Helper()
	data, err := units.File(name)
	if err != nil {
		t.Fatal(err)
	}
	return significant(string(data))
}

// significant returns the lines of text without comments and empty lines.
func significant(text string) (lines []string) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	return lines
}

// TestUnknownKeys checks that decodeUserData rejects the key "write-files". Tests must not accept a
// key that coreos-cloudinit possibly ignores.
func TestUnknownKeys(t *testing.T) {
	text := render(t, cloudconfig.CloudConfig, cloudconfig.Options{Binary: download()})
	wrong := strings.Replace(text, "write_files:", "write-files:", 1)
	if err := decodeUserData(wrong, new(classicDoc)); err == nil || !strings.Contains(err.Error(), "write-files") {
		t.Errorf("decodeUserData with the key write-files: got error %v, want one that names the key", err)
	}
}

// TestClassicUnits checks which units the classic format masks, enables and starts. coreos-cloudinit
// itself must change only files below /run, because it applies the user data at every boot.
func TestClassicUnits(t *testing.T) {
	files, doc := fromClassic(t, render(t, cloudconfig.CloudConfig, cloudconfig.Options{Binary: download()}))
	for _, f := range doc.WriteFiles {
		if !strings.HasPrefix(f.Path, "/run/") {
			t.Errorf("coreos-cloudinit overwrites %s at every boot", f.Path)
		}
	}
	for _, u := range doc.CoreOS.Units {
		if !u.Runtime || u.Enable || u.Mask {
			t.Errorf("coreos-cloudinit changes the unit %s in /etc at every boot", u.Name)
		}
	}
	got := slices.DeleteFunc(significant(files["/apply.sh"]), func(line string) bool { return !strings.HasPrefix(line, "systemctl ") })
	want := []string{
		"systemctl mask --now locksmithd.service systemd-sysupdate-reboot.service systemd-sysupdate-reboot.timer",
		"systemctl daemon-reload",
		"systemctl enable quorumd-install.service quorumd-etcd-image.service etcd-member.service quorumd.service quorumd-shutdown.service quorumd-doctor.service",
		"systemctl start --no-block quorumd-install.service quorumd-etcd-image.service quorumd.service quorumd-shutdown.service quorumd-doctor.service"}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("what the script does with the units (-want +got):\n%s", d)
	}
}

// TestUnitsValid checks that systemd accepts the rendered units.
func TestUnitsValid(t *testing.T) {
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("systemd-analyze is not installed")
	}
	o := cloudconfig.Options{Binary: download(), Config: []byte(configured), Etcd: cloudconfig.Download{Present: true}}
	got := fromCloudInit(t, render(t, cloudconfig.CloudInit, o))
	dir := t.TempDir()
	self, err := os.Executable() // any existing program, because systemd-analyze rejects a missing program
	if err != nil {
		t.Fatal(err)
	}
	programs := strings.NewReplacer("/opt/bin/quorumd", self, "/opt/bin/etcd", self)
	for path, content := range got {
		name, ok := strings.CutPrefix(path, systemDir)
		if !ok {
			continue
		}
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(programs.Replace(content)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, unit := range []string{"quorumd-install.service", "etcd-member.service", "quorumd.service", "quorumd-shutdown.service"} {
		cmd := exec.CommandContext(t.Context(), analyze, "verify", "--man=no", filepath.Join(dir, unit))
		cmd.Env = append(os.Environ(), "SYSTEMD_UNIT_PATH="+dir+":")
		out, err := cmd.CombinedOutput()
		if err != nil || strings.Contains(string(out), dir) {
			t.Errorf("systemd-analyze reports problems in %s; error: %v\n%s", unit, err, out)
		}
	}
}

// TestCloudInitSchema checks the output against cloud-init's own schema. cloud-init must be
// installed, or unpacked by test/tools/cloudinit/prepare.sh.
func TestCloudInitSchema(t *testing.T) {
	cloudInit, err := exec.LookPath("cloud-init")
	if err != nil {
		cloudInit, err = filepath.Abs("../.cache/cloud-init/root/run")
	}
	if _, missing := os.Stat(cloudInit); err != nil || missing != nil {
		t.Skip("cloud-init is not installed: make cloud-config-check unpacks it")
	}
	// Without this setting, cloud-init can search for a data source, such as instance metadata.
	settings := filepath.Join(t.TempDir(), "cloud.cfg")
	if err := os.WriteFile(settings, []byte("datasource_list: [None]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	check := func(file string) (string, error) {
		cmd := exec.CommandContext(t.Context(), cloudInit, "schema", "--config-file", file)
		cmd.Env = append(os.Environ(), "CLOUD_CFG="+settings)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	for _, name := range []string{"cloud-init.yaml", "cloud-init-present.yaml", "cloud-init-worker.yaml"} {
		if out, err := check(filepath.Join("testdata", name)); err != nil {
			t.Errorf("cloud-init rejects testdata/%s: %v\n%s", name, err, out)
		}
	}
	broken := filepath.Join(t.TempDir(), "broken.yaml")
	if err := os.WriteFile(broken, []byte("#cloud-config\nwrite_files:\n- path: 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := check(broken); err == nil || !strings.Contains(out, "write_files.0.path") {
		t.Errorf("cloud-init schema, with a number instead of a path in write_files: got error %v, want one that names write_files.0.path; output:\n%s", err, out)
	}
}

// TestUserDataLimit checks that Render rejects user data that is too large for EC2.
func TestUserDataLimit(t *testing.T) {
	o := cloudconfig.Options{Binary: download(), Config: []byte("# " + strings.Repeat("x", 11000) + "\n")}
	_, err := cloudconfig.Render(cloudconfig.Ignition, o)
	if mistake := (cloudconfig.Error{}); !errors.As(err, &mistake) || !strings.Contains(err.Error(), "at most 16384") {
		t.Errorf("Render with a configuration of 11 kB: got error %v, want one that names the limit of 16384 bytes", err)
	}
}
