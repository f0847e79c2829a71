package config

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// applyYAML applies the file. It walks the YAML nodes instead of decoding into a struct, because
// decoding would lose the line numbers, stop at the first error, and accept duplicate keys.
func (l *loader) applyYAML(data []byte) {
	dec := yaml.NewDecoder(bytes.NewReader(data))
	var doc yaml.Node
	err := dec.Decode(&doc)
	if errors.Is(err, io.EOF) {
		return // the file contains only comments
	}
	if err != nil {
		l.addSyntaxError(err)
		return
	}
	for _, n := range doc.Content {
		l.applyRoot(n)
	}
	var second yaml.Node
	err = dec.Decode(&second)
	switch {
	case errors.Is(err, io.EOF):
	case err != nil:
		l.addSyntaxError(err)
	default:
		l.fail(Origin{File: l.file, Line: second.Line}, "", "a second YAML document begins here: the file must contain only one")
	}
}

var syntaxLine = regexp.MustCompile(`^(?:yaml: )?(?:line (\d+): )?`)

// addSyntaxError reports an error of the YAML parser in the format of the other errors.
func (l *loader) addSyntaxError(err error) {
	msg := err.Error()
	m := syntaxLine.FindStringSubmatch(msg)
	line, _ := strconv.Atoi(m[1]) // 0 if the message has no line number
	problem := strings.ReplaceAll(msg[len(m[0]):], "\n", " ")
	l.fail(Origin{File: l.file, Line: line}, "", "invalid YAML: %s", problem)
}

func (l *loader) applyRoot(n *yaml.Node) {
	switch {
	case n.Kind == yaml.MappingNode:
		l.applySection("", n)
	case n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null":
	default:
		l.fail(Origin{File: l.file, Line: n.Line}, "", "the file is %s: must contain keys with values", typeName(n))
	}
}

// applySection applies the keys of one section. For the section etcd, the prefix is "etcd.". For
// the top level of the file, it is "".
func (l *loader) applySection(prefix string, n *yaml.Node) {
	seen := map[string]int{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		k, v := n.Content[i], n.Content[i+1]
		at := Origin{File: l.file, Line: k.Line}
		if k.Kind != yaml.ScalarNode {
			l.fail(at, "", "a key is %s: must be a string", typeName(k))
			continue
		}
		key := prefix + foldKey(k.Value)
		if line, twice := seen[key]; twice {
			l.fail(at, quoteKey(key), "is already set at line %d", line)
			continue
		}
		seen[key] = k.Line
		l.applyKey(at, key, v)
	}
}

// applyKey applies one key.
func (l *loader) applyKey(at Origin, key string, v *yaml.Node) {
	f, known := l.fields[presentKey(key)]
	switch {
	case !known && !l.sections[key]:
		l.fail(at, quoteKey(key), "unknown key%s", didYouMean(key, l.names))
	case v.Kind == yaml.AliasNode || v.Anchor != "":
		l.fail(at, key, "anchors and aliases are not supported: write the value")
	case known:
		at.OldKey = key != f.key
		l.set(f, at, func() error { return f.val.fromYAML(v) })
	case v.Kind == yaml.MappingNode:
		l.applySection(key+".", v)
	case v.Kind == yaml.ScalarNode && v.ShortTag() == "!!null":
		// All keys of the section are commented out.
	default:
		l.fail(at, key, "is %s: must be a section with keys", typeName(v))
	}
}

// quoteKey returns an unknown key as text for a message. It quotes the key if it is empty or has
// special characters.
func quoteKey(key string) string {
	if q := strconv.Quote(key); q != `"`+key+`"` || key == "" {
		return q
	}
	return key
}

// foldKey returns a key in lower case, and with underscores instead of dashes.
func foldKey(key string) string { return strings.ReplaceAll(strings.ToLower(key), "-", "_") }
