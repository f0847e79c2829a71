package cloudconfig

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/config"
)

// System is the operating system of a [Deployment].
type System string

// Both systems use Ignition, which reads the agent's binary from S3 with the instance's role.
const (
	SystemFlatcar System = "flatcar"
	SystemFCOS    System = "fcos"
)

func (s System) format() Format {
	if s == SystemFCOS {
		return FCOS
	}
	return Ignition
}

// Deployment describes a cluster for production, with everything that it needs in AWS. quorumd init
// saves it as JSON, so later releases must be able to read each field.
type Deployment struct {
	// Name is the name of the cluster and of its group.
	Name string `json:"name"`
	// Format is Terraform or CloudFormation.
	Format  Format   `json:"format"`
	System  System   `json:"system"`
	Region  string   `json:"region"`
	Account string   `json:"account"`
	VPC     string   `json:"vpc"`
	Subnets []string `json:"subnets"`
	// DNSName is the name for clients. Zone is the id of its hosted zone. If Zone is empty, the
	// deployment creates a private zone for this name alone.
	DNSName string `json:"dns_name"`
	Zone    string `json:"zone"`

	Size         int    `json:"size"`
	InstanceType string `json:"instance_type"`
	// Image is the first image (AMI). The agents later replace it in the SSM parameter. Architecture
	// (x86_64 or arm64) and DiskDevice are properties of this image.
	Image          string `json:"image"`
	Architecture   string `json:"architecture"`
	DiskDevice     string `json:"disk_device"`
	DiskGiB        int    `json:"disk_gib"`
	SessionManager bool   `json:"session_manager"`
	KeyPair        string `json:"key_pair"`
	// DataDiskGiB is the size of the volume /dev/xvdf. If etcd.volume names that device, 0 means the default size.
	// Otherwise the operator's Ignition file formats and mounts it, and 0 means that there is none.
	DataDiskGiB int `json:"data_disk_gib,omitempty"`

	// If BinaryURL is empty, the deployment uploads [BinaryFile] to its bucket.
	BinaryURL    string `json:"binary_url"`
	BinarySHA256 string `json:"binary_sha256"`
	EtcdVersion  string `json:"etcd_version"`
	EtcdImage    string `json:"etcd_image"`

	// Module reports whether Terraform's resources are in a module below the directory. Release 636d9e95
	// put them into the directory itself. They stay there, because the operator's files name their addresses.
	Module bool `json:"module,omitempty"`

	// Machines is nil for a deployment in AWS.
	Machines *Machines `json:"machines,omitempty"`

	// Own is read from the directory at each update. On machines, [MachineInput] has its files instead.
	Own Own `json:"-"`
}

// Names of files in the directory of a deployment.
const (
	ConfigFile = "quorumd.yaml"
	BinaryFile = "quorumd"
	// DeployScript deploys the templates of CloudFormation.
	DeployScript = "deploy.sh"
	waitScript   = "wait.sh"
)

// zoneMark stands in the configuration for the id of a zone that the deployment creates. It has the
// greatest length of an id, so the user data cannot grow when the deployment replaces it.
const zoneMark = "THEDEPLOYMENTINSERTSTHEIDOFAZONE"

// backupPrefix is the beginning of the backups' keys. The nodes can write only there, so they cannot
// change the binary.
const backupPrefix = "backups/"

// Bucket returns the name of the bucket for the backups and the binary. A cluster that is deployed
// again gets the same name, so that its nodes find the backups.
func (d Deployment) Bucket() string { return "quorumd-" + d.Name + "-" + d.Account + "-" + d.Region }

// BinarySource returns the URL from which the instances read the agent's binary.
func (d Deployment) BinarySource() string {
	return cmp.Or(d.BinaryURL, "s3://"+d.Bucket()+"/"+d.binaryKey())
}

// ImageParameter returns the name of the SSM parameter with the image of new instances.
func (d Deployment) ImageParameter() string { return "/quorumd/" + d.Name + "/image" }

func (d Deployment) binaryKey() string   { return "bin/quorumd-" + d.BinarySHA256 }
func (d Deployment) caParameter() string { return "/quorumd/" + d.Name + "/ca" }
func (d Deployment) backupURL() string {
	return "s3://" + d.Bucket() + "/" + strings.TrimSuffix(backupPrefix, "/")
}

// productionKeys returns the settings of each new deployment. They name those of a new cluster, so that a
// restored one gets them, too.
func productionKeys() string { return config.NewClusterKeys() + "defrag:\n  free_percent: 50\n" }

// Config returns the quorumd.yaml of a new deployment, before [WithVolume] and [WithEncryption].
func (d Deployment) Config() []byte {
	certificates := []setting{{"certificates.ca", d.caParameter()}}
	if d.System == SystemFCOS {
		certificates = append(certificates, fcosCertificates)
	}
	return fmt.Appendf(nil, `# After an edit, run 'quorumd init %s --update', and deploy again.
%scertificates:
%sbackup:
  url: %s
%sendpoint:
  name: %s
  zone: %s
image:
  parameter: %s
%s`, d.Name, productionKeys(), inSection(certificates...), d.backupURL(), inSection(slices.Concat(backupSettings, retention)...),
		d.DNSName, cmp.Or(d.Zone, zoneMark), d.ImageParameter(), backupsKeySetting.line()+secretsKeySetting.line())
}

// PinEtcd sets etcd's version if nothing names one, so that the default of a later release does not
// upgrade the cluster.
func (d *Deployment) PinEtcd() {
	if !d.ImageFixesEtcd() {
		d.EtcdVersion = d.options(nil).etcdVersion()
	}
}

// ImageFixesEtcd reports whether EtcdImage has a tag or a digest.
func (d Deployment) ImageFixesEtcd() bool { return strings.Contains(path.Base(d.EtcdImage), ":") }

func (d Deployment) options(configuration []byte) Options {
	return Options{Binary: Download{URL: d.BinarySource(), SHA256: d.BinarySHA256}, Config: configuration,
		EtcdVersion: d.EtcdVersion, EtcdImage: d.EtcdImage, UserData: d.System.format(), Own: d.Own, OwnURL: d.OwnURL()}
}

// UserData returns the user data of the deployment's instances. configuration is the content of
// quorumd.yaml.
func (d Deployment) UserData(configuration []byte) ([]byte, error) {
	o := d.options(configuration)
	o.UserData = ""
	return Render(d.System.format(), o)
}

// File is a generated file of a deployment. Its name can begin with a directory.
type File struct {
	Name    string
	Mode    fs.FileMode
	Content []byte
}

// Files returns the templates and scripts of the deployment. configuration is the content of
// quorumd.yaml, and source is its path for error messages. Invalid input results in an [Error].
func (d Deployment) Files(configuration []byte, source string) ([]File, error) {
	if err := d.checkComplete(); err != nil {
		return nil, Error{err}
	}
	p := plan{Deployment: d, options: d.options(configuration)}
	p.options.ConfigName = source
	var err error
	if p.config, err = p.options.check(d.Format); err == nil {
		err = cmp.Or(checkEncoding(configuration, source), d.checkOwnKeys(p.config, source), p.checkFitsModule(source), d.checkInstanceType(p.config, source))
		_, from, _ := config.Parse(source, configuration, nil) // check has parsed it without an error
		err = from.Locate(err)
	}
	if err != nil {
		return nil, Error{err}
	}
	data, err := userData(d.System.format(), p.options, p.config)
	if err != nil {
		return nil, err
	}
	p.userData = string(data)
	if d.Own.IsEmpty() {
		return p.templates()
	}
	if p.bundle, err = d.Own.Bundle(); err != nil {
		return nil, err
	}
	files, err := p.templates()
	return append(files, p.bundle.File()), err
}

func (p plan) templates() ([]File, error) {
	if p.Format == Terraform {
		return p.terraformFiles()
	}
	return p.cloudFormationFiles()
}

// plan is a valid deployment with its configuration.
type plan struct {
	Deployment
	options  Options
	config   config.Config
	userData string
	bundle   Bundle // nil if the operator has added nothing
}

// checksums returns the SHA-256 of each file that the templates were generated from, by name.
func (p plan) checksums() [][2]string {
	sums := [][2]string{{ConfigFile, sumOf(p.options.Config)}}
	if p.BinaryURL == "" {
		sums = append(sums, [2]string{BinaryFile, p.BinarySHA256})
	}
	if p.bundle != nil {
		sums = append(sums, [2]string{BundleFile, sumOf(p.bundle)})
	}
	return sums
}

// access is a security group that other machines attach to reach some ports of the members.
type access struct {
	// name is in lower case. Never change it or words, because that replaces the security group.
	name, words string
	ports       []port
}

type port struct {
	name   string
	number int
}

func (p plan) accesses() []access {
	monitoring := []port{{"Etcd", p.config.Etcd.MetricsPort}}
	if number, reachable := portForOthers(p.config.Listen.Metrics); reachable {
		monitoring = append(monitoring, port{"Agent", number})
	}
	return []access{
		{"client", "Attach it to the clients of etcd", []port{{"Etcd", p.config.Etcd.ClientPort}}},
		{"monitoring", "Attach it to the machines that read the metrics", monitoring},
		{"ssh", "Attach it to the machines from which operators log in with a key pair", []port{{"Login", sshPort}}},
	}
}

// output is a result of the deployment that is known in advance.
type output struct{ terraform, cloudFormation, words, value string }

func (p plan) outputs() []output {
	ca, _, _ := p.config.Certificates.Files()
	scheme := "https" // with etcd.tls: optional, clients are to change to it
	if p.config.Etcd.TLS == config.TLSOff {
		scheme = "http"
	}
	return []output{
		{"endpoint", "Endpoint", "The URL for clients", fmt.Sprintf("%s://%s:%d", scheme, p.DNSName, p.config.Etcd.ClientPort)},
		{"client_certificate", "ClientCertificate", "On a node, this command prints a certificate and its key for the client NAME",
			"sudo " + p.System.format().system().binDir() + "/quorumd certificate NAME"},
		{"client_ca", "ClientCA", "On a node, this command prints the CA that clients must trust", "sudo cat " + ca},
		{"backups", "Backups", "The place of the backups", p.backupURL()},
	}
}
