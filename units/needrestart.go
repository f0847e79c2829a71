package units

import (
	"fmt"
	"strings"
)

// NeedrestartFile excludes etcd's unit from needrestart. After each run of apt, that program restarts
// the services whose binary or libraries have changed, without the lock. The package has a file with
// another name, so that dpkg finds its own file unchanged.
const NeedrestartFile = "/etc/needrestart/conf.d/quorumd-unit.conf"

// NeedrestartExclusion returns the line of Perl with which needrestart ignores a unit.
func NeedrestartExclusion(unit string) string {
	var pattern strings.Builder
	for _, c := range []byte(unit) {
		switch {
		case c == '.':
			pattern.WriteString(`\.`)
		case plainPath.MatchString("/" + string(c)):
			pattern.WriteByte(c)
		default: // Perl would read a variable after @ or $
			fmt.Fprintf(&pattern, `\x%02x`, c)
		}
	}
	return `push @{$nrconf{blacklist_rc}}, qr(^` + pattern.String() + `$);`
}
