//go:build e2e && linux

package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/quorumd/quorumd/agent/config"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/kit/plaintext"
	"github.com/quorumd/quorumd/test/kit/stacks"
	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// waysToDeploy creates a new cluster with nothing but defaults in each way, and checks it. make package-check adds the package.
var waysToDeploy = map[string]func(*testing.T){
	"init with Terraform":           func(t *testing.T) { checkOnAWS(t, configOfInit(t, cloudconfig.Terraform)) },
	"init with CloudFormation":      func(t *testing.T) { checkOnAWS(t, configOfInit(t, cloudconfig.CloudFormation)) },
	"template for Terraform":        func(t *testing.T) { checkOnAWS(t, configOfTemplate(t, cloudconfig.Terraform, "")) },
	"template for CloudFormation":   func(t *testing.T) { checkOnAWS(t, configOfTemplate(t, cloudconfig.CloudFormation, "")) },
	"init with a list of machines":  checkOnMachines,
	"user data without any setting": func(t *testing.T) { checkAsks(t, Config{}) },
}

// TestSafeDefaults checks that each way to deploy refuses a stranger, shows a reader of the store no value, and keeps the data
// after the end of its machines, or asks for a decision.
func TestSafeDefaults(t *testing.T) {
	t.Parallel()
	for name, check := range waysToDeploy {
		t.Run(name, check)
	}
}

var defaultDeployment = cloudconfig.Deployment{Name: group, System: cloudconfig.SystemFlatcar, Region: region, Account: "123456789012",
	VPC: "vpc-0000000a", Subnets: []string{"subnet-0000000a", "subnet-0000000b", "subnet-0000000c"}, DNSName: dnsName, Zone: "Z123", Size: 3,
	InstanceType: "m7i.large", Image: "ami-0fa4eaa5000000001", DiskDevice: "/dev/xvda", DiskGiB: 50, SessionManager: true, BinarySHA256: strings.Repeat("1", 64)}

// asTerraform inserts the values of defaultDeployment. Package test/deploy/terraform checks that Terraform does the same.
func asTerraform(text string) string {
	d, key := defaultDeployment, stacks.Key(defaultDeployment)
	return strings.NewReplacer("${var.name}", d.Name, "${data.aws_caller_identity.current.account_id}", d.Account, "${local.quorumd_region}", d.Region,
		"${aws_kms_key.quorumd_secrets.arn}", key, "@@KMS_FOR_BACKUPS@@", key, "@@KMS_FOR_SECRETS@@", key, "@@BACKUPS@@", "s3://"+d.Bucket()+"/backups",
		"@@CA@@", "/quorumd/"+d.Name+"/ca", "@@IMAGE@@", d.ImageParameter(), "@@DNS_NAME@@", d.DNSName, "@@ZONE@@", d.Zone).Replace(text)
}

func configOfStack(t *testing.T, template []byte) string {
	var doc map[string]any
	if err := yaml.Unmarshal(template, &doc); err != nil {
		t.Fatal(err)
	}
	return stacks.Config(t, []byte(stacks.ValuesOf(defaultDeployment).UserData(doc)))
}

// configOfInit returns the quorumd.yaml that the files of quorumd init give to the instances.
func configOfInit(t *testing.T, format cloudconfig.Format) string {
	d := defaultDeployment
	d.Format, d.Module = format, format == cloudconfig.Terraform
	files, err := d.Files(cloudconfig.WithVolume(d.Config()), cloudconfig.ConfigFile)
	for _, f := range files {
		switch path.Base(f.Name) {
		case "group.yaml":
			return configOfStack(t, f.Content)
		case "generated.yaml.in":
			return asTerraform(string(f.Content))
		}
	}
	t.Fatalf("no file has the configuration: %v", err)
	return ""
}

// configOfTemplate is like configOfInit, for quorumd cloud-config. given is the file of --config.
func configOfTemplate(t *testing.T, format cloudconfig.Format, given string) string {
	text, err := cloudconfig.Render(format, cloudconfig.Options{Binary: cloudconfig.Download{Present: true}, Config: []byte(given)})
	if err != nil {
		t.Fatal(err)
	}
	if format == cloudconfig.CloudFormation {
		return configOfStack(t, text)
	}
	found := regexp.MustCompile(`(?s)quorumd_config = <<\w+\n(.*?\n)END_OF`).FindSubmatch(text)
	if found == nil {
		t.Fatal("the file has no configuration")
	}
	return asTerraform(string(found[1]))
}

// checkOnAWS runs one member with a configuration. The emulated AWS encrypts nothing, so this checks which key the agent
// asks for. TestEvaluatorOnReadOnlyRole in test/world/iam checks who can use that key.
func checkOnAWS(t *testing.T, configuration string) {
	rest := string(cloudconfig.WithoutVolume([]byte(configuration))) // the fleet names its own device
	const shortWait = "lifecycle.zero_wait: 1s\n"                    // otherwise the deletion of the group takes five minutes
	f := newIssued(t, Config{Size: 1, Agent: rest + shortWait, Volumes: rest != configuration, Bucket: defaultDeployment.Bucket()})
	f.Cloud.SetParameter(defaultDeployment.ImageParameter(), defaultDeployment.Image)
	f.Settle(f.Within(forBootstrap))
	ctx := f.Within(forOneChange)
	h := f.Host(f.Leader(ctx))
	f.must(refusesStranger(ctx, f.Lab, h))

	key := stacks.Key(defaultDeployment)
	f.awaitUploads(ctx, key, nil)
	if got := f.Cloud.ParameterKey("/quorumd/" + group + "/ca"); got != key {
		t.Errorf("the CA has the key %q, want %s", got, key)
	}
	f.step("all machines end", 2*forOneChange, func(ctx context.Context) {
		f.awaitOwnVolumes(ctx)
		f.loseWithVolumes(ctx, func() error { return nil }, f.Leader(ctx))
	})
	f.step("the deployment is deleted, and created again", 2*forOneChange, func(ctx context.Context) { f.deployAgain(ctx, key) })
}

// awaitUploads waits for a snapshot and a segment of the log that are not in before. Each new object must have the key.
func (f *Fleet) awaitUploads(ctx context.Context, key string, before map[string]string) {
	f.t.Helper()
	for _, dir := range []string{"backups/snapshots/", "backups/log/"} {
		f.until(ctx, "a new object below "+dir, func(context.Context) error {
			for name := range f.S3.KMSKeys() {
				if _, isOld := before[name]; !isOld && strings.HasPrefix(name, dir) {
					return nil
				}
			}
			return errors.New("the bucket has none")
		})
	}
	for name, got := range f.S3.KMSKeys() {
		if _, isOld := before[name]; !isOld && got != key {
			f.t.Errorf("%s has the key %q, want %s", name, got, key)
		}
	}
}

// deployAgain deletes the group, and creates one with another KMS key. That must continue with the backups and the CA.
func (f *Fleet) deployAgain(ctx context.Context, key string) {
	const parameter = "/quorumd/" + group + "/ca"
	f.Writer.Stop()
	f.must(f.Cloud.DeleteGroup(group, false))
	f.until(ctx, "the end of the group and its volumes", func(context.Context) error {
		if _, exists := f.Cloud.Group(group); exists || len(f.Cloud.Volumes()) > 0 {
			return fmt.Errorf("there are %v and %v", f.Instances(), f.Cloud.Volumes())
		}
		return nil
	})
	ca, before, next := f.Cloud.Parameter(parameter), f.S3.KMSKeys(), key[:len(key)-4]+"ffff"
	f.cfg.Agent = strings.ReplaceAll(f.cfg.Agent, key, next)
	f.AllowNewCluster()
	f.addGroup(nil)
	f.checkRestored(ctx)
	f.awaitUploads(ctx, next, before)
	if f.Cloud.Parameter(parameter) != ca {
		f.t.Error("the new group has another CA")
	}
}

// TestTemplateOfPlainCluster generates the template of an earlier release's cluster again, with the line that the command asks for.
func TestTemplateOfPlainCluster(t *testing.T) {
	t.Parallel()
	old, _, err := checkout.Commit(t.Context(), "2a3e840c")
	if err != nil {
		t.Fatal(err)
	}
	f := New(t, Config{Size: 1, Release: old, Bucket: defaultDeployment.Bucket()})
	f.Settle(f.Within(forBootstrap))
	f.step("the new template replaces the member", 2*forOneChange, func(ctx context.Context) {
		configuration := cloudconfig.WithoutVolume([]byte(configOfTemplate(t, cloudconfig.CloudFormation, plainKey)))
		f.cfg.Agent, f.cfg.Volumes, f.cfg.Release = strings.Replace(string(configuration), plainKey, "", 1), true, "" // the fleet adds both keys
		f.bin.quorumd, err = buildAgent()
		f.must(errors.Join(err, f.Cloud.UpdateGroup(group, fakeaws.Update{DataVolume: f.cfg.launchVolume()}), f.Cloud.TerminateInGroup(f.Leader(ctx), false)))
	})
	ctx := f.Within(forOneChange)
	f.awaitOwnVolumes(ctx)
	f.awaitUploads(ctx, stacks.Key(defaultDeployment), nil)
	f.awaitLog(ctx, f.Host(f.Leader(ctx)), etcdUnit, `"auto-compaction-retention":"0s"`)
}

// checkOnMachines checks quorumd init --nodes. Its backups end with the machines, so the status must say that.
func checkOnMachines(t *testing.T) {
	s := startEmptyHosts(t, 1)
	s.installByScript(s.all)
	m := s.all[0]
	m.await("quorumd status | grep '^etcd OK'")
	s.must(refusesStranger(t.Context(), s.lab, m.Host))

	const value = "value-that-no-reader-finds"
	s.useCertificate(m, "billing")
	s.put("/billing/card", value)
	m.await("quorumd backup now")
	s.put("/billing/card", value+"-2")
	m.await("quorumd backup history --values /billing/card | grep " + value + "-2") // the log has it, too
	m.run("quorumd backup export --latest /root/plain.db")
	copies := t.TempDir()
	for i, file := range strings.Fields("/root/plain.db " + m.run("find "+config.LocalBackupDir+" -type f -path '*/snapshots/*' -o -type f -path '*/log/*'")) {
		data, err := m.ReadFile(file)
		s.must(errors.Join(err, os.WriteFile(filepath.Join(copies, fmt.Sprint(i)), data, 0o600)))
	}
	if found, err := plaintext.Find(copies, value); err != nil || len(found) != 1 || found[0] != "0" {
		t.Errorf("the files %q have the value, with the error %v; want only the export, which is file 0", found, err)
	}
	m.await(`quorumd status | grep "own disks, and end with these machines"`)
}

// checkAsks checks that a node without any configuration starts no etcd, and asks for a decision.
func checkAsks(t *testing.T, cfg Config) {
	cfg.Size, cfg.UsualLog = 1, true
	f := newIssued(t, cfg) // otherwise the fleet would choose etcd.tls: off
	ctx := f.Within(forBootstrap)
	h := f.awaitNewHost(ctx, 0)
	f.until(ctx, "the agent to ask", func(ctx context.Context) error {
		if out, err := h.Exec(ctx, "sh", "-c", "PATH=$PATH:/opt/bin "+f.labVariables()+" quorumd status"); !strings.Contains(string(out), "TLSUndecided") {
			return fmt.Errorf("the status is %s, with the error %v", out, err)
		}
		return nil
	})
	if f.hasProcesses(h.Spec.Hostname, etcdUnit) {
		t.Error("etcd runs without a decision")
	}
}

// listPorts prints the ports on which a host listens for other machines. Its argument is the address of the emulated metadata.
const listPorts = `ss -Hltn | grep -vF "$0" | awk '$4 !~ /^(127\.|\[::1\])/ {sub(/.*:/, "", $4); print $4}' | sort -un | xargs`

// refusesStranger sends requests without a certificate to each port of a node, and one to FleetLock as another user.
// The ports 2381 and 9382 are open for metrics, but must not serve etcd's keys or the agent's commands.
func refusesStranger(ctx context.Context, lab *systemdlab.Lab, h *systemdlab.Host) error {
	if out, err := h.Exec(ctx, "sh", "-c", listPorts, h.MetadataAddr().String()); err != nil || string(out) != "2379 2380 2381 2382 9382\n" {
		return fmt.Errorf("the node listens on the ports %q, with the error %v", out, err)
	}
	node := h.Addr()
	web := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DialContext: lab.Dial, DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	get := func(url string) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		resp, err := web.Do(req)
		if err != nil {
			return err
		}
		if resp.Body.Close(); resp.StatusCode != http.StatusOK {
			return errors.New(resp.Status)
		}
		return nil
	}
	for port, path := range map[uint16]string{2379: "/version", 2380: "/members", 2382: "/v1/status"} {
		url := netip.AddrPortFrom(node, port).String() + path
		if get("http://"+url) == nil {
			return fmt.Errorf("%s responds without TLS", url)
		}
		if err := get("https://" + url); !regexp.MustCompile(tlsRefuses).MatchString(fmt.Sprint(err)) {
			return fmt.Errorf("%s must ask for a certificate, but the error is %v", url, err)
		}
	}
	for port, path := range map[uint16]string{2381: "/v3/kv/range", 9382: "/v1/locks"} {
		if err := get("http://" + netip.AddrPortFrom(node, port).String() + path); fmt.Sprint(err) != "404 Not Found" {
			return fmt.Errorf("port %d must not know %s, but the error is %v", port, path, err)
		}
	}
	if out, _ := h.Exec(ctx, "sh", "-c", "setpriv --reuid nobody "+fleetLockRequest+" 2>&1"); !strings.Contains(string(out), "error: 403") {
		return fmt.Errorf("FleetLock must refuse the user nobody, but curl prints %q", out)
	}
	return nil
}
