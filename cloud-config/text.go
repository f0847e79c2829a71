package cloudconfig

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"
)

// octal is a file mode that YAML shows in octal notation, for example 0644.
type octal int

// MarshalYAML implements yaml.Marshaler.
func (o octal) MarshalYAML() (any, error) {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!int", Value: fmt.Sprintf("%#o", int(o))}, nil
}

// object is a mapping that keeps the order of its keys. It can have comments.
type object []pair

// pair is one key of an object with its value. In YAML, note is a comment above the key. JSON omits
// it.
type pair struct {
	key   string
	value any
	note  string
}

// with returns a copy in which the key at the end of a path has this value. nil removes the key. The
// other keys of the path must name objects.
func (o object) with(value any, path ...string) object {
	o = slices.Clone(o)
	i := slices.IndexFunc(o, func(p pair) bool { return p.key == path[0] })
	switch {
	case len(path) > 1:
		o[i].value = o[i].value.(object).with(value, path[1:]...)
	case i < 0:
		o = append(o, pair{key: path[0], value: value})
	case value == nil:
		o = slices.Delete(o, i, i+1)
	default:
		o[i].value = value
	}
	return o
}

// MarshalYAML implements yaml.Marshaler.
func (o object) MarshalYAML() (any, error) { return nodeOf(o) }

// nodeOf converts v to a YAML node. It converts objects and lists itself, because the yaml package
// would lose comments in nested values.
func nodeOf(v any) (*yaml.Node, error) {
	switch v := v.(type) {
	case object:
		return v.node()
	case []object:
		return sequence(v)
	case []any:
		return sequence(v)
	}
	n := new(yaml.Node)
	err := n.Encode(v)
	return n, err
}

func (o object) node() (*yaml.Node, error) {
	n := &yaml.Node{Kind: yaml.MappingNode}
	for _, p := range o {
		v, err := nodeOf(p.value)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", p.key, err)
		}
		key := new(yaml.Node)
		key.SetString(p.key)
		key.HeadComment = p.note
		n.Content = append(n.Content, key, v)
	}
	return n, nil
}

func sequence[T any](list []T) (*yaml.Node, error) {
	n := &yaml.Node{Kind: yaml.SequenceNode}
	for _, item := range list {
		v, err := nodeOf(item)
		if err != nil {
			return nil, err
		}
		n.Content = append(n.Content, v)
	}
	return n, nil
}

// MarshalJSON implements json.Marshaler.
func (o object) MarshalJSON() ([]byte, error) {
	var b bytes.Buffer
	b.WriteByte('{')
	for i, p := range o {
		if i > 0 {
			b.WriteByte(',')
		}
		key, err := json.Marshal(p.key)
		if err != nil {
			return nil, err
		}
		value, err := json.Marshal(p.value)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", p.key, err)
		}
		b.Write(key)
		b.WriteByte(':')
		b.Write(value)
	}
	b.WriteByte('}')
	return b.Bytes(), nil
}

// yamlOf returns v as YAML, with multi-line strings as blocks.
func yamlOf(v any) ([]byte, error) {
	var b bytes.Buffer
	enc := yaml.NewEncoder(&b)
	enc.SetIndent(2)
	if err := enc.Encode(v); err != nil {
		return nil, err
	}
	err := enc.Close()
	return b.Bytes(), err
}
