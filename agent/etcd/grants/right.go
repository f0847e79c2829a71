package grants

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/etcd"
)

// noEnd is etcd's end of a range that has all later keys.
const noEnd = "\x00"

// Right is a permission for a range of keys.
type Right struct {
	Key string `json:"key"`
	// End is the first key after the range. It is empty for a single key.
	End   string `json:"range_end,omitempty"`
	Read  bool   `json:"read"`
	Write bool   `json:"write"`
}

func prefixRight(prefix string, write bool) Right {
	return Right{Key: prefix, End: clientv3.GetPrefixRangeEnd(prefix), Read: true, Write: write}
}

// ownKeys are those of quorumd, with any cluster name.
var ownKeys = prefixRight(etcd.OwnPrefix, true)

// after returns the first key after the range, or noEnd.
func (r Right) after() string {
	if r.End == "" {
		return r.Key + "\x00"
	}
	return r.End
}

func (r Right) has(key string) bool    { return key >= r.Key && (r.End == noEnd || key < r.after()) }
func (r Right) overlaps(o Right) bool  { return r.has(o.Key) || o.has(r.Key) }
func (r Right) sameRange(o Right) bool { return r.Key == o.Key && r.End == o.End }

func (r Right) includes(o Right) bool {
	return r.has(o.Key) && (r.End == noEnd || o.End != noEnd && o.after() <= r.after()) && (r.Read || !o.Read) && (r.Write || !o.Write)
}

func anyHas(rights []Right, key string) bool {
	return slices.ContainsFunc(rights, func(r Right) bool { return r.has(key) })
}

// String has a * after a prefix.
func (r Right) String() string {
	text := shown(r.Key)
	switch r.End {
	case "":
	case clientv3.GetPrefixRangeEnd(r.Key):
		text += "*"
	case noEnd:
		text += " and all later keys"
	default:
		text += " up to " + shown(r.End)
	}
	switch {
	case !r.Write:
		text += " (read)"
	case !r.Read:
		text += " (write)"
	}
	return text
}

// Describe returns rights in one line.
func Describe(rights []Right) string {
	var texts []string
	for _, r := range rights {
		texts = append(texts, r.String())
	}
	return strings.Join(texts, ", ")
}

func isPrintable(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError })
}

func shown(key string) string {
	if isPrintable(key) && key != "" {
		return key
	}
	return strconv.Quote(key)
}

func checkPrefix(prefix string) error {
	switch {
	case prefix == "":
		return errors.New("the prefix is empty, and so would have all keys, also those of quorumd: name one such as /billing/")
	case !isPrintable(prefix), strings.TrimSpace(prefix) != prefix:
		return fmt.Errorf("invalid prefix %.200q: must be printable text, without a space at either end", prefix)
	case strings.Contains(prefix, ","):
		return fmt.Errorf("invalid prefix %.200q: must have no comma; for several prefixes, repeat the flag, as in --prefix /a/ --prefix /b/", prefix)
	case strings.HasSuffix(prefix, "*"):
		return fmt.Errorf("invalid prefix %.200q: omit the *, because a prefix has each key that begins with it", prefix)
	case prefixRight(prefix, false).overlaps(ownKeys):
		return fmt.Errorf("the prefix %.200q has keys below %s, which belong to quorumd: choose another one, such as /billing/", prefix, etcd.OwnPrefix)
	}
	return nil
}
