package cloudconfig

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/units"
)

var digest = "@sha256:" + strings.Repeat("0a", 32)

// TestEtcdImage checks that etcd's unit runs the image that the other unit downloads.
func TestEtcdImage(t *testing.T) {
	for _, tt := range []struct{ image, version, repository, tag string }{
		{"", "", DefaultEtcdImage, "v" + DefaultEtcdVersion},
		{"10.0.0.1:5000/etcd", "3.5.35", "10.0.0.1:5000/etcd", "v3.5.35"},
		{"mirror:5000/quay.io/coreos-etcd:3.7.3-arm64", "", "mirror:5000/quay.io/coreos-etcd", "3.7.3-arm64"},
		{"localhost/etcd:v3.7.3" + digest, "3.7.3", "localhost/etcd", "v3.7.3" + digest},
		{"gcr.io/etcd-development/etcd" + digest, "3.6.4", "gcr.io/etcd-development/etcd", "v3.6.4" + digest},
	} {
		whole := tt.repository + ":" + tt.tag
		want := map[Format][]string{
			Ignition: {"docker pull --quiet " + whole + "'", "ETCD_IMAGE_TAG=" + tt.tag + "\n"},
			FCOS:     {"podman pull --quiet " + whole + "'", "\nImage=" + whole + "\n"},
		}
		if tt.image != "" {
			want[Ignition] = append(want[Ignition], "ETCD_IMAGE_URL="+tt.repository+"\n")
		}
		for f, parts := range want {
			m, err := newMachine(f, Options{Binary: Download{Present: true}, EtcdImage: tt.image, EtcdVersion: tt.version}, config.Default())
			if err != nil {
				t.Fatalf("%s with %s: %v", f, tt.image, err)
			}
			var all string
			for _, file := range m.files {
				all += file.content
			}
			for _, u := range m.units {
				all += u.content
				for _, d := range u.dropIns {
					all += d.content
				}
			}
			for _, part := range parts {
				if !strings.Contains(all, part) {
					t.Errorf("%s with the image %q lacks %q", f, tt.image, part)
				}
			}
			if strings.Contains(all, units.ImageUnit) || !slices.ContainsFunc(m.units, func(u unit) bool { return u.name == units.ImageUnit && u.enabled }) {
				t.Errorf("%s: %s must be enabled, and no unit may depend on it, because a member must not wait for the registry", f, units.ImageUnit)
			}
		}
	}
}

func TestInvalidEtcdImage(t *testing.T) {
	for _, tt := range []struct {
		format  Format
		options Options
		want    string
	}{
		{FCOS, Options{EtcdImage: "coreos/etcd"}, "must be a registry's host and a path"},
		{FCOS, Options{EtcdImage: "https://quay.io/coreos/etcd"}, "must be a registry's host and a path"},
		{FCOS, Options{EtcdImage: "quay.io/coreos/etcd\n"}, "must be a registry's host and a path"},
		{FCOS, Options{EtcdImage: "quay.io/coreos/etcd:v3.6.1 x"}, "must be a registry's host and a path"},
		{FCOS, Options{EtcdImage: "quay.io/coreos/etcd:v3.6.1@sha256:0a"}, "must be a registry's host and a path"},
		{Ignition, Options{EtcdImage: "quay.io/coreos/etcd:latest"}, `invalid tag "latest"`},
		{Ignition, Options{EtcdImage: "quay.io/coreos/etcd" + digest}, "add --etcd-version"},
		{Terraform, Options{EtcdImage: "quay.io/coreos/etcd:v3.6.1", EtcdVersion: "3.6.2"}, "contradicts --etcd-version 3.6.2"},
		{CloudInit, Options{EtcdImage: DefaultEtcdImage, Etcd: Download{Present: true}}, "remove --etcd-image"},
		{FCOS, Options{EtcdImage: DefaultEtcdImage, Config: []byte("role: worker\netcd: {discovery_tag: a}")}, "a worker runs no etcd"},
		{IAM, Options{EtcdImage: DefaultEtcdImage, Group: "etcd"}, "iam only accepts"},
	} {
		tt.options.Binary.Present = tt.format != IAM
		if _, err := Render(tt.format, tt.options); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s with the image %q: got the error %v, want one that contains %q", tt.format, tt.options.EtcdImage, err, tt.want)
		}
	}
}
