package config

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestSharedSettings(t *testing.T) {
	of := func(text string) map[string]string {
		c, _, err := Parse("", []byte(text), nil)
		if err != nil {
			t.Fatal(err)
		}
		return c.SharedSettings()
	}
	const store = "backup.url: file:///a\n"
	usual := of(store + "backup.keep_daily: 7\nverify.every: 2h")
	for text, want := range map[string]bool{
		store + "backup.keep_daily: 90\nverify.every: 2h":                                         false,
		"backup.url: s3://bucket/a\nbackup.keep_daily: 7\nverify.every: 2h":                       false,
		store + "backup: {keep_daily: 7, every: 15m}\nverify.every: 120m":                         true,
		"backup.url: file:///b\nbackup.keep_daily: 7\nverify.every: 2h":                           true,
		store + "backup.keep_daily: 7\nverify.every: 2h\nlog.level: debug\netcd.data_dir: /srv/e": true,
	} {
		if got := maps.Equal(of(text), usual); got != want {
			t.Errorf("%q counts as the same = %t", text, got)
		}
	}
	if got := of(""); got == nil || len(got) > 0 {
		t.Errorf("the defaults have the checksums %#v, want an empty map", got)
	}
	for _, own := range ownKeys {
		if !slices.ContainsFunc(Default().Settings(), func(s Setting) bool { return strings.HasPrefix(s.Key, own) }) {
			t.Errorf("there is no key %s", own)
		}
	}
}
