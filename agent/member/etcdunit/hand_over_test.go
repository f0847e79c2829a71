package etcdunit

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

func serviceOf(command string, variables ...string) units.Service {
	return units.Service{Inherited: []string{"LANG=C"}, Unit: launch.Unit{Name: "etcd.service",
		Start: []launch.Command{{Argv: strings.Fields(command)}}, Environment: append([]string{"LANG=C"}, variables...)}}
}

func TestHandOverCarriesFlagsAndVariables(t *testing.T) {
	var h HandOver
	const odd = `a "b" \n 100% $HOME`
	err := h.read(serviceOf("/usr/bin/etcd --name a --enable-pprof -snapshot-count=5 --initial-cluster-state new", "GOGC=50", "ODD="+odd, "ETCDCTL_USER=root:pw"))
	want := map[string]string{"ETCD_NAME": "a", "ETCD_ENABLE_PPROF": "true", "ETCD_SNAPSHOT_COUNT": "5", "GOGC": "50", "ODD": odd}
	if err != nil || !maps.Equal(h.Today, want) {
		t.Fatalf("got %v, %v; want %v", h.Today, err, want)
	}
	text, err := units.RenderCarried(h.Program, SortedVariables(h.Today))
	if got := units.ParseEnvironment(text); err != nil || !maps.Equal(got, want) {
		t.Errorf("the drop-in has %v, %v; want %v", got, err, want)
	}
}

func TestHandOverCarriesContainers(t *testing.T) {
	image := filepath.Join(t.TempDir(), "20-image.conf")
	if err := os.WriteFile(image, []byte("[Service]\nEnvironment=ETCD_IMAGE_TAG=v3.6.16\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for program, s := range map[string]units.Service{
		"/usr/lib/flatcar/etcd-wrapper": serviceOf("/usr/lib/flatcar/etcd-wrapper $ETCD_OPTS", "ETCD_NAME=machine", "ETCD_OPTS=--name a", "TMPDIR=/srv"),
		"":                              serviceOf("/usr/bin/podman run --env=ETCD_* etcd:v3.6.16 /usr/local/bin/etcd", "ETCD_NAME=a", "TMPDIR=/srv"),
	} {
		var h HandOver
		s.Sources = []string{image}
		want := map[string]string{"ETCD_NAME": "a", "TMPDIR": "/srv"}
		if err := h.read(s); err != nil || h.Program != program || !maps.Equal(h.Today, want) {
			t.Errorf("got %q, %v, %v; want %q, %v", h.Program, h.Today, err, program, want)
		}
	}
}

func TestHandOverRefusesWhatItCannotCarry(t *testing.T) {
	overridden := serviceOf("/usr/bin/etcd")
	overridden.Sources = []string{filepath.Join(t.TempDir(), "override.conf")}
	if err := os.WriteFile(overridden.Sources[0], []byte("[Service]\nEnvironment=GOGC=50 \\\n ETCD_NAME=a\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for want, s := range map[string]units.Service{
		"container has settings":  serviceOf("/usr/bin/docker run --env ETCD_NAME etcd", "ETCD_NAME=a"),
		"move its flags":          serviceOf("/usr/bin/podman run --env=ETCD_* etcd --name a"),
		"and variables":           serviceOf("/usr/bin/podman run --env=ETCD_* --env=ETCD_NAME=a etcd"),
		"leave the member":        serviceOf("/usr/bin/podman run --env=ETCD_* etcd $ETCD_OPTS"),
		"--data-dir differs":      serviceOf("/usr/lib/flatcar/etcd-wrapper --data-dir /var/lib/etcd", "ETCD_DATA_DIR=/srv/etcd"),
		"script":                  serviceOf("/opt/start-etcd"),
		"configuration file":      serviceOf("/usr/bin/etcd --config-file /etc/etcd.yaml"),
		"is no flag":              serviceOf("/usr/bin/etcd --quota-backend-bytes -1"),
		"is empty":                serviceOf("/usr/bin/etcd --cors="),
		"force-new-cluster":       serviceOf("/usr/bin/etcd --force-new-cluster"),
		"listen-client-http-urls": serviceOf("/usr/bin/etcd --listen-client-http-urls http://10.0.0.1:2383"),
		"ETCD_ROOT_PASSWORD":      serviceOf("/usr/bin/etcd", "ETCD_ROOT_PASSWORD=x"),
		"https_proxy":             serviceOf("/usr/bin/etcd", "https_proxy=http://a:b@proxy"),
		"05-override.conf":        overridden,
	} {
		if err := new(HandOver).read(s); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
