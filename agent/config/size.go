package config

import (
	"fmt"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// size is 0, or a number of bytes from min to max. It can have the unit MiB or GiB.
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
	for _, unit := range sizeUnits {
		digits, ok := strings.CutSuffix(s, unit.name)
		n, err := strconv.ParseInt(strings.TrimSpace(digits), 10, 64)
		if !ok || err != nil {
			continue
		}
		if n < 0 || n > v.max/unit.bytes || n != 0 && n*unit.bytes < v.min {
			return fmt.Errorf("invalid size %q: must be 0, or from %s to %s", s, shortSize(v.min), shortSize(v.max))
		}
		*v.p = n * unit.bytes
		return nil
	}
	return fmt.Errorf("invalid size %q: must be an integer with the unit MiB or GiB, such as 8GiB, or a number of bytes", s)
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
