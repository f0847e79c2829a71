package config

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"github.com/dustin/go-humanize"
	"go.yaml.in/yaml/v3"
)

// size is 0, or a number of bytes from min to max. It can have a unit, such as GiB (2³⁰) or GB (10⁹).
type size struct {
	p        *int64
	min, max int64
}

var sizeUnits = []struct {
	name  string
	bytes int64
}{{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"", 1}}

func (v size) fromYAML(n *yaml.Node) error {
	if err := scalar(n, "a size such as 8GiB"); err != nil {
		return err
	}
	return v.fromText(n.Value)
}

func (v size) fromText(s string) error {
	n, ok := parseBytes(s)
	if !ok || n > uint64(v.max) || n != 0 && n < uint64(v.min) {
		return fmt.Errorf("invalid size %q: must be 0, or from %s to %s", s, shortSize(v.min), shortSize(v.max))
	}
	*v.p = int64(n)
	return nil
}

// parseBytes refuses a comma, because the library would read 1,5GiB as 15GiB.
func parseBytes(s string) (uint64, bool) {
	n, err := humanize.ParseBytes(strings.Join(strings.Fields(s), " "))
	return n, err == nil && !strings.Contains(s, ",")
}

// mebibytes converts a size with a unit to a number of MiB.
func mebibytes(s string) string {
	if n, ok := parseBytes(s); ok && strings.ContainsFunc(s, unicode.IsLetter) {
		return strconv.FormatUint(n>>20, 10)
	}
	return s
}

func (v size) String() string  { return shortSize(*v.p) }
func (v size) plainValue() any { return shortSize(*v.p) }

// shortSize returns a size in the largest unit that divides it.
func shortSize(bytes int64) string {
	for _, unit := range sizeUnits {
		if bytes != 0 && bytes%unit.bytes == 0 {
			return strconv.FormatInt(bytes/unit.bytes, 10) + unit.name
		}
	}
	return "0"
}
