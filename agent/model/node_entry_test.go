package model

import (
	"slices"
	"strings"
	"testing"
)

func TestParseNodeEntry(t *testing.T) {
	for text, want := range map[string]string{
		"a=10.0.0.1":                                 "a=10.0.0.1",
		" a = [FD00:9:0:0::C] ":                      "a=fd00:9::c",
		"a=fd00:0009:0:0:0:0:0:000c":                 "a=fd00:9::c",
		"a=::ffff:10.0.0.1":                          "a=10.0.0.1",
		"A=Etcd-A.Example.com.":                      "A=etcd-a.example.com",
		"a=10.0.1.1 client=10.0.1.1":                 "a=10.0.1.1",
		"a=192.0.2.1\tlocal = 10.0.0.1  client=db-1": "a=192.0.2.1 client=db-1 local=10.0.0.1",
	} {
		e, err := ParseNodeEntry(text)
		if again, _ := ParseNodeEntry(e.String()); err != nil || e.String() != want || again != e {
			t.Errorf("%q: got %q with the error %v, and then %q; want %q", text, e, err, again, want)
		}
	}
	for text, want := range map[string]string{
		"10.0.0.1":                     "must be NAME=ADDRESS",
		"a=":                           "must be NAME=ADDRESS",
		"a=10.0.0.256":                 "must be the IP address of one machine, or its host name",
		"a=10.0.1":                     "or its host name",
		"a=fe80::1%eth0":               "or its host name",
		"a=$(reboot)":                  "or its host name",
		"a=a..example.com":             "or its host name",
		"a=https://a.example.com:2380": "so write a=a.example.com",
		"a=a client=[fd00::1]:2379":    "so write client=fd00::1",
		"a=10.0.0.1 b=10.0.0.2":        "put a comma between two nodes",
		"a=a local=b":                  "must be an IP address that the machine has",
		"a=a client=b client=c":        "has client= twice",
		"a=a client":                   `invalid address "" of a`,
	} {
		if _, err := ParseNodeEntry(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got the error %v, want %q", text, err, want)
		}
	}
}

func TestHostsOfEntry(t *testing.T) {
	e, err := ParseNodeEntry("a=a.example.com client=192.0.2.1 local=10.0.0.1")
	if want := []string{"a.example.com", "192.0.2.1", "10.0.0.1"}; err != nil || !slices.Equal(e.Hosts(), want) {
		t.Errorf("got the hosts %q and the error %v, want %q", e.Hosts(), err, want)
	}
}
