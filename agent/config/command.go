package config

import (
	"fmt"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"
)

// commandValue is a program with its arguments. In a variable, the separator is between the words.
// So a word that contains the separator can only be set in the configuration file.
type commandValue struct {
	p         *[]string
	separator string
}

// shellSigns have a meaning for a shell. The agent runs no shell, so they would become arguments.
const shellSigns = "\"'`\\$|&;<>*?(){}[]!#~"

func (v commandValue) fromYAML(n *yaml.Node) error {
	if single(n) {
		if strings.ContainsAny(n.Value, shellSigns) || strings.Contains(strings.TrimSpace(n.Value), "\n") {
			return fmt.Errorf("the command needs a shell, so write [/bin/sh, -c, %q]", strings.TrimSpace(n.Value))
		}
		return v.set(strings.Fields(n.Value))
	}
	out, err := entries(n, "a list of the program and its arguments", func(word *yaml.Node) (string, error) {
		return word.Value, scalar(word, "a string")
	})
	if err != nil {
		return err
	}
	return v.set(out)
}

func (v commandValue) fromText(s string) error {
	if v.separator == " " || strings.TrimSpace(s) == "" {
		return v.set(strings.Fields(s))
	}
	words := strings.Split(s, v.separator)
	for i := range words {
		words[i] = strings.TrimSpace(words[i])
	}
	return v.set(words)
}

func (v commandValue) set(words []string) error {
	for i, w := range words {
		if err := (text{&words[i], anyText}).fromText(w); err != nil {
			return err
		}
	}
	switch {
	case len(words) == 0:
		words = nil
	case !filepath.IsAbs(words[0]):
		return fmt.Errorf("invalid program %q: must begin with /", words[0])
	}
	*v.p = words
	return nil
}

func (v commandValue) String() string  { return strings.Join(*v.p, v.separator) }
func (v commandValue) plainValue() any { return append([]string{}, *v.p...) }
