package config

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/awswords"
)

const staticMember = "cluster: payments\nplatform:\n  kind: static\n  nodes: [etcd-a=10.0.0.1, 'etcd-b = [fd00::0:2]']\n"

// TestStaticPlatform checks a valid file, and that the output of quorumd config is valid, too.
func TestStaticPlatform(t *testing.T) {
	c, _, err := Parse("q.yaml", []byte(staticMember), nil)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(Platform{Kind: PlatformStatic, Nodes: []string{"etcd-a=10.0.0.1", "etcd-b=fd00::2"}}, c.Platform); diff != "" {
		t.Errorf("platform (-want +got):\n%s", diff)
	}
	if got := c.Policy().Platform; got != model.Static() || c.Recover != (Recover{RecoverAsk, RecoverAsk}) {
		t.Errorf("got the platform %+v and %+v, want static, and ask twice", got, c.Recover)
	}
	printed, err := c.YAML()
	if err != nil {
		t.Fatal(err)
	}
	if again, _, err := Parse("printed.yaml", printed, nil); err != nil || !cmp.Equal(again.Settings(), c.Settings()) {
		t.Errorf("the printed configuration is read differently (error %v):\n%s", err, printed)
	}
}

// TestStaticPlatformErrors checks that each mistake causes one error, with a line, and without a
// word about AWS.
func TestStaticPlatformErrors(t *testing.T) {
	static := func(keys string) string { return "cluster: c\nplatform: {kind: static, " + keys + "}\n" }
	const key = "arn:aws:kms:r:123456789012:key/a"
	const worker = "role: worker\netcd: {endpoints: ['http://10.0.0.1:2379']}\n"
	for file, want := range map[string]string{
		"platform: {nodes: [a=10.0.0.1]}":               "platform.nodes: is only for the platform static",
		"platform: {kind: static, nodes: [a=10.0.0.1]}": "cluster: is empty",
		static(""): "static needs platform.nodes",
		static("nodes: [a=10.0.0.1, a=10.0.0.1]"):                "entries 1 and 2 have the same name a",
		static("nodes: 'a=10.0.0.1,A=10.0.0.2'"):                 "entries 1 and 2 have the same name A",
		static("nodes: [a=10.0.0.1, b=10.0.0.1]"):                "a and b have the same address",
		static("nodes: [10.0.0.1]"):                              "must be NAME=ADDRESS",
		static("nodes: {a: 10.0.0.1}"):                           "must be a list such as",
		static("nodes: ['a=http://10.0.0.1:2380']"):              "so write a=10.0.0.1",
		static("nodes: [a=a client=c, b=C.]"):                    "a and b have the same address c",
		static("nodes: [a=0.0.0.0]"):                             "must be the IP address of one machine",
		static("nodes: [i-1=10.0.0.1]"):                          "so write node-1",
		static("nodes: [a/b=10.0.0.1]"):                          `invalid name "a/b"`,
		static("nodes: [a=10.0.0.1], self: b"):                   "b is not in platform.nodes",
		static("nodes: [a=10.0.0.1], size: 3"):                   "is 3, but platform.nodes has 1",
		static("nodes: [a=10.0.0.1], srv: example.com"):          "set only one of them",
		static("srv: example.com"):                               "is set without platform.size",
		static("") + worker:                                      "a worker needs a name",
		static("self: w, size: 3") + worker:                      "platform.size: is only for members",
		static("self: w") + "role: worker":                       "a worker needs one of etcd.endpoints, etcd.discovery_srv",
		"platform: {kind: static, self: w}\n" + worker:           "cluster: is empty",
		staticMember + "lifecycle: {zero_wait: 1m}":              "lifecycle.zero_wait: does not work on the platform static",
		staticMember + "endpoint: {name: e.example.com}":         "endpoint.name: does not work",
		staticMember + "image: {parameter: /a}":                  "image.parameter: does not work",
		staticMember + "certificates: {ca: ca.pem}":              "must be a file such as",
		staticMember + "certificates: {ca: /a/ca.pem, dir: /a/}": "is in certificates.dir",
		staticMember + "certificates.kms_key: " + key:            "certificates.kms_key: does not work",
		staticMember + "etcd: {discovery_tag: a}":                "etcd.discovery_tag: does not work",
		staticMember + "reboot.sources: scheduled-events":        "scheduled-events does not work",
		staticMember + "recover: {survivors: automatic}":         "must be ask or off",
		staticMember + "recover: {snapshot: final}":              "must be ask or off",
	} {
		_, _, err := Parse("q.yaml", []byte(file), nil)
		if err == nil || !strings.Contains(err.Error(), want) || !strings.HasPrefix(err.Error(), "q.yaml:") || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s\ngot %v, want one error with a line and %q", file, err, want)
		} else if word := awswords.AboutAWS(err.(Errors)[0].Problem); word != "" {
			t.Errorf("the error %q has the word %q", err, word)
		}
	}
}
