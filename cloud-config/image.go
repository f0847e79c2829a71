package cloudconfig

import (
	"cmp"
	"fmt"

	"github.com/quorumd/quorumd/units"
)

// DefaultEtcdImage is the repository of etcd's container image, without a tag.
const DefaultEtcdImage = "quay.io/coreos/etcd"

// image is a reference to etcd's container image. It always has a tag, also next to a digest,
// because the agent reads etcd's version from the tag.
type image struct {
	repository string
	// tag is for example v3.6.16, or v3.6.16@sha256:... with a digest.
	tag string
}

func (i image) String() string { return i.repository + ":" + i.tag }

const (
	// imagePattern matches a repository, a tag and a digest. It requires the registry's host, because
	// Docker and podman would choose different registries. No character has a special meaning in a
	// unit file or a shell.
	imagePattern = pattern(`^((?:localhost(?::[0-9]{1,5})?|` + hostLabel + `(?:(?:\.` + hostLabel + `)+(?::[0-9]{1,5})?|:[0-9]{1,5}))` +
		`(?:/[a-z0-9]+(?:(?:\.|__?|-+)[a-z0-9]+)*)+)(?::(\w[\w.-]{0,127}))?(@sha256:[0-9a-f]{64})?$`)
	tagPattern = pattern(`^v?(3\.[0-9]{1,3}\.[0-9]{1,3})(?:-.+)?$`)
)

const hostLabel = `[A-Za-z0-9](?:[A-Za-z0-9-]*[A-Za-z0-9])?`

// etcdImage returns the image of the options EtcdImage and EtcdVersion.
func (o Options) etcdImage() (image, error) {
	m := imagePattern.FindStringSubmatch(cmp.Or(o.EtcdImage, DefaultEtcdImage))
	if m == nil {
		return image{}, fmt.Errorf("invalid --etcd-image %q: must be a registry's host and a path, such as registry.example.com/etcd; a tag such as :v%s and a digest (@sha256: and 64 digits) can follow",
			o.EtcdImage, DefaultEtcdVersion)
	}
	repository, tag, digest := m[1], m[2], m[3]
	switch version := tagPattern.FindStringSubmatch(tag); {
	case tag == "" && digest != "" && o.EtcdVersion == "":
		return image{}, fmt.Errorf("--etcd-image has a digest but no tag, so the agent would not know etcd's version: add --etcd-version with the version in this image, such as %s", DefaultEtcdVersion)
	case tag == "":
		tag = "v" + o.etcdVersion()
	case version == nil:
		return image{}, fmt.Errorf("invalid tag %q in --etcd-image: must be etcd's version, such as v%s, because the agent checks the version before a node joins", tag, DefaultEtcdVersion)
	case o.EtcdVersion != "" && o.EtcdVersion != version[1]:
		return image{}, fmt.Errorf("the tag %s of --etcd-image contradicts --etcd-version %s: remove one of them", tag, o.EtcdVersion)
	}
	return image{repository, tag + digest}, nil
}

// flatcarVariables returns the lines that make Flatcar's unit run this image.
func (i image) flatcarVariables() string {
	lines := "Environment=ETCD_IMAGE_TAG=" + i.tag + "\n"
	if i.repository != DefaultEtcdImage {
		lines += "Environment=ETCD_IMAGE_URL=" + i.repository + "\n"
	}
	return lines
}

// downloadImage adds the unit that downloads etcd's image with docker or podman, and returns the
// image. A new node adds its learner only after this unit has succeeded.
//
// No unit is ordered after it, and it contacts the registry only if the image is missing, so a
// member never waits for the registry. Its type is not oneshot, because the boot and
// coreos-cloudinit would then wait for the download.
func (b *builder) downloadImage(engine string) image {
	i, err := b.options.etcdImage()
	b.err = cmp.Or(b.err, err)
	after := "network-online.target"
	if engine == "docker" {
		after += " docker.service"
	}
	b.unit(unit{name: units.ImageUnit, enabled: true, start: true, content: fmt.Sprintf(`[Unit]
Description=quorumd, download etcd's image
Wants=network-online.target
After=%[3]s
StartLimitIntervalSec=0

[Service]
Type=exec
RemainAfterExit=yes
ExecStart=/usr/bin/timeout 5m /bin/sh -c '/usr/bin/%[1]s image inspect %[2]s >/dev/null 2>&1 || exec /usr/bin/%[1]s pull --quiet %[2]s'
Restart=on-failure
RestartSec=10s

[Install]
WantedBy=multi-user.target
`, engine, i, after)})
	return i
}
