package config

import (
	"testing"
	"time"
)

// TestRetention also reads each configuration back from what quorumd config prints.
func TestRetention(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]Retention{
		"backup.url: file:///b":    {Last: 8, Hourly: 24, Daily: 7, Manual: 7 * day, IsDefault: true},
		"backup.url: s3://bucket":  {Last: 8, Hourly: 24, Daily: 30, Manual: 30 * day, IsDefault: true},
		LocalBackups:               {Last: 8, Hourly: 24, Daily: 7, Manual: 7 * day},
		"backup.keep: 0":           {},
		"backup.keep_daily: 0":     {},
		"backup.keep: 8":           {Last: 8, Manual: 2 * time.Hour},
		"backup.keep_weekly: 9999": {Weekly: 9999, Manual: 9999 * 7 * day},
	} {
		c, _, err := Parse("", []byte(text), nil)
		printed, _ := c.YAML()
		again, _, failure := Parse("", printed, nil)
		if got := c.Backup.Retention(); got != want || again.Backup.Retention() != want || err != nil || failure != nil {
			t.Errorf("%q: got %+v, then %+v, and the errors %v and %v; want %+v", text, got, again.Backup.Retention(), err, failure, want)
		}
	}
}
