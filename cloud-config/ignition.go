package cloudconfig

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"slices"
)

// These types describe files and units for both Ignition and Butane, which have nearly the same
// fields. Ignition reads them as JSON, and Butane as YAML.
type (
	ignitionDoc struct {
		Ignition struct {
			Version string `json:"version"`
		} `json:"ignition" yaml:"-"`
		Variant string          `json:"-" yaml:"variant"`
		Version string          `json:"-" yaml:"version"`
		Storage ignitionStorage `json:"storage" yaml:"storage"`
		Systemd ignitionSystemd `json:"systemd" yaml:"systemd"`
		Passwd  *ignitionPasswd `json:"passwd,omitempty" yaml:"-"`
	}
	ignitionPasswd struct {
		Users []ignitionUser `json:"users"`
	}
	ignitionUser struct {
		Name    string   `json:"name"`
		SSHKeys []string `json:"sshAuthorizedKeys"`
	}
	ignitionStorage struct {
		Directories []ignitionDir  `json:"directories,omitempty" yaml:"directories,omitempty"`
		Files       []ignitionFile `json:"files,omitempty" yaml:"files,omitempty"`
	}
	ignitionDir struct {
		Path string `json:"path" yaml:"path"`
		Mode int    `json:"mode" yaml:"-"`
		// Octal is the same mode for Butane, which needs octal notation.
		Octal octal `json:"-" yaml:"mode"`
	}
	ignitionFile struct {
		Path      string           `json:"path" yaml:"path"`
		Overwrite bool             `json:"overwrite" yaml:"overwrite"`
		Mode      int              `json:"mode" yaml:"-"`
		Octal     octal            `json:"-" yaml:"mode"`
		Contents  ignitionContents `json:"contents" yaml:"contents"`
	}
	ignitionContents struct {
		// Inline contains the file's text for Butane. For Ignition, Source contains the text as a
		// data URL.
		Inline       string                `json:"-" yaml:"inline,omitempty"`
		Source       string                `json:"source,omitempty" yaml:"source,omitempty"`
		Compression  string                `json:"compression,omitempty" yaml:"-"`
		Verification *ignitionVerification `json:"verification,omitempty" yaml:"verification,omitempty"`
	}
	ignitionVerification struct {
		Hash string `json:"hash" yaml:"hash"`
	}
	ignitionSystemd struct {
		Units []ignitionUnit `json:"units" yaml:"units"`
	}
	ignitionUnit struct {
		Name     string           `json:"name" yaml:"name"`
		Enabled  bool             `json:"enabled,omitempty" yaml:"enabled,omitempty"`
		Mask     bool             `json:"mask,omitempty" yaml:"mask,omitempty"`
		Contents string           `json:"contents,omitempty" yaml:"contents,omitempty"`
		DropIns  []ignitionDropIn `json:"dropins,omitempty" yaml:"dropins,omitempty"`
	}
	ignitionDropIn struct {
		Name     string `json:"name" yaml:"name"`
		Contents string `json:"contents" yaml:"contents"`
	}
)

// Older images support only older versions of these formats. So use the oldest versions that have
// all necessary features.
const (
	ignitionVersion      = "3.3.0"
	flatcarButaneVersion = "1.0.0" // butane translates it to Ignition 3.3.0
	fcosButaneVersion    = "1.4.0" // butane translates it to Ignition 3.3.0
)

// ignitionOf converts a machine to the types of Ignition and Butane. Butane gets the files as plain
// text, and Ignition as data URLs.
func ignitionOf(m machine, butane bool) ignitionDoc {
	var doc ignitionDoc
	for _, dir := range m.dirs {
		doc.Storage.Directories = append(doc.Storage.Directories, ignitionDir{Path: dir, Mode: 0o755, Octal: 0o755})
	}
	for _, f := range m.files {
		// Replace the file if the image already has one.
		out := ignitionFile{Path: f.path, Overwrite: true, Mode: f.mode, Octal: octal(f.mode)}
		switch {
		case f.from.URL != "":
			out.Contents.Source = f.from.URL
			out.Contents.Verification = &ignitionVerification{Hash: "sha256-" + f.from.SHA256}
		case butane:
			out.Contents.Inline = f.content
		default:
			out.Contents.Source = "data:;base64," + base64.StdEncoding.EncodeToString([]byte(f.content))
		}
		if f.compressed {
			out.Contents.Compression = "gzip"
		}
		doc.Storage.Files = append(doc.Storage.Files, out)
	}
	for _, u := range m.units {
		out := ignitionUnit{Name: u.name, Enabled: u.enabled, Mask: u.masked, Contents: u.content}
		for _, d := range u.dropIns {
			out.DropIns = append(out.DropIns, ignitionDropIn{Name: d.name, Contents: d.content})
		}
		doc.Systemd.Units = append(doc.Systemd.Units, out)
	}
	if len(m.sshKeys) > 0 {
		doc.Passwd = &ignitionPasswd{[]ignitionUser{{"core", m.sshKeys}}}
	}
	return doc
}

func renderIgnition(m machine) ([]byte, error) {
	doc := ignitionOf(m, false)
	doc.Ignition.Version = ignitionVersion
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	err := enc.Encode(doc)
	return b.Bytes(), err
}

func renderButane(f Format, m machine) ([]byte, error) {
	doc := ignitionOf(m, true)
	doc.Variant, doc.Version = "flatcar", flatcarButaneVersion
	if f.system() == fedoraCoreOS {
		doc.Variant, doc.Version = "fcos", fcosButaneVersion
	}
	out, err := yamlOf(doc)
	return slices.Concat([]byte("# Translate with: butane --strict\n"), out), err
}
