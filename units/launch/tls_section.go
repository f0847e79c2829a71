package launch

import (
	"cmp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// In etcd's configuration file, the TLS options of each port have a section. The value is the prefix of their flags.
var tlsSections = map[string]string{"client-transport-security": "", "peer-transport-security": "peer-"}

var tlsKeys = []string{"cert-file", "key-file", "trusted-ca-file", "client-cert-auth", "client-cert-file", "client-key-file"}

// readTLSSection adds the options of such a section under the names of their flags.
func (r *reader) readTLSSection(path, name string, section *yaml.Node, values map[string]Setting) {
	prefix, known := tlsSections[name]
	if !known || section.Kind != yaml.MappingNode {
		return
	}
	for pair := range slices.Chunk(section.Content, 2) {
		key, value := pair[0], cmp.Or(pair[1].Alias, pair[1])
		if slices.Contains(tlsKeys, key.Value) && value.Kind == yaml.ScalarNode && value.Tag != "!!null" {
			values[prefix+key.Value] = r.setting(variable{text: value.Value, origin: place(path, key.Line)})
		}
	}
}

// Line returns how an operator gives an option to this etcd.
func (e *Etcd) Line(option, value string) string {
	switch {
	case e.Option("config-file").IsSet():
	case e.HasFlag(option):
		return "--" + option + "=" + value
	default:
		return VariableOf(option) + "=" + value
	}
	for section, prefix := range tlsSections {
		if key, ok := strings.CutPrefix(option, prefix); ok && slices.Contains(tlsKeys, key) {
			return key + ": " + value + "   # below " + section
		}
	}
	return option + ": " + value
}
