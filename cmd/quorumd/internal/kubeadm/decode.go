package kubeadm

import (
	"errors"
	"fmt"

	"go.yaml.in/yaml/v3"
)

// maxKeys is far more than a part of a pod has. The decoder compares each pair of keys.
const maxKeys = 1000

// decode reads the first document of a file, as the kubelet does. It returns only the first error.
func decode(data []byte) (m manifest, err error) {
	var doc yaml.Node
	if err := yaml.Unmarshal(data, &doc); err != nil {
		return m, err
	}
	if err := checkKeys(&doc); err != nil {
		return m, err
	}
	err = doc.Decode(&m)
	if wrong, ok := errors.AsType[*yaml.TypeError](err); ok {
		return m, errors.New(wrong.Errors[0])
	}
	if err == nil && m.Kind != "" && m.Kind != "Pod" {
		return m, fmt.Errorf("its kind is %.40q", m.Kind)
	}
	return m, err
}

// checkKeys refuses a repeated key, because it is unclear which of its values is meant.
func checkKeys(n *yaml.Node) error {
	if n.Kind == yaml.MappingNode {
		lines := map[string]int{}
		for i := 0; i < len(n.Content); i += 2 {
			key := n.Content[i]
			if first, repeated := lines[key.Value]; repeated {
				return fmt.Errorf("line %d repeats the key %.40q of line %d: delete one of them", key.Line, key.Value, first)
			}
			if lines[key.Value] = key.Line; len(lines) > maxKeys {
				return fmt.Errorf("the section at line %d has more than %d keys", n.Line, maxKeys)
			}
		}
	}
	for _, child := range n.Content {
		if err := checkKeys(child); err != nil {
			return err
		}
	}
	return nil
}
