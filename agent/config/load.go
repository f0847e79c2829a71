package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// maxFile limits the size of the configuration file, in bytes.
const maxFile = 1 << 20

// Load reads the configuration from path. Then it applies the QUORUMD_ variables in environ, which
// has the form of os.Environ. If path is empty, Load reads the file that the variable
// QUORUMD_CONFIG names, or else [DefaultPath]. If there is no file at DefaultPath, Load uses the
// defaults. Any other missing file is an error.
//
// The error is an [Errors] if the configuration is invalid. Any other error means that the file
// could not be read.
func Load(path string, environ []string) (Config, Provenance, error) {
	path = Path(path, environ)
	data, err := read(path)
	if err != nil {
		return Config{}, nil, err
	}
	return Parse(path, data, environ)
}

// LoadValid is like Load, but also returns a configuration if the file is invalid or cannot be
// read. Invalid keys then have their default values. LoadValid is for commands that connect to a
// running agent, because such commands must also work with an invalid file.
func LoadValid(path string, environ []string) (Config, error) {
	path = Path(path, environ)
	data, err := read(path)
	c, l := parse(path, data, environ)
	if err == nil && len(l.errs) > 0 {
		err = l.errs
	}
	return c, err
}

func read(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && path == DefaultPath:
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("read configuration: %w", err)
	case len(data) > maxFile:
		return nil, Errors{{Origin: Origin{File: path}, Problem: fmt.Sprintf("has %d bytes: must have at most %d", len(data), maxFile)}}
	}
	return data, nil
}

// Path returns the file that Load reads for these arguments.
func Path(path string, environ []string) string {
	if path != "" {
		return path
	}
	for _, e := range slices.Backward(environ) {
		if v, ok := strings.CutPrefix(e, EnvConfig+"="); ok && v != "" {
			return v
		}
	}
	return DefaultPath
}

// Parse is like Load, but the caller has already read the file. The file's name is only for
// messages.
func Parse(file string, data []byte, environ []string) (Config, Provenance, error) {
	c, l := parse(file, data, environ)
	if len(l.errs) > 0 {
		return Config{}, nil, l.errs
	}
	return c, l.from, nil
}

func parse(file string, data []byte, environ []string) (Config, *loader) {
	c := Default()
	l := newLoader(&c, file)
	l.applyYAML(data)
	l.applyEnviron(environ)
	l.setCertificateFiles(&c)
	l.checkCombinations(c)
	return c, l
}

// loader fills a Config and collects the errors in it.
type loader struct {
	file     string
	fields   map[string]field
	sections map[string]bool
	names    []string // keys and sections, which messages suggest after a typo
	defaults map[string]string
	from     Provenance
	failed   map[string]bool // keys with an invalid value
	errs     Errors
}

func newLoader(c *Config, file string) *loader {
	fs := fields(c)
	l := &loader{
		file:     file,
		fields:   map[string]field{},
		sections: sections(fs),
		from:     Provenance{},
		defaults: map[string]string{},
		failed:   map[string]bool{},
	}
	for _, f := range fs {
		l.fields[f.key] = f
		l.from[f.key] = Origin{}
		l.defaults[f.key] = f.val.String()
		l.names = append(l.names, f.key)
	}
	for s := range l.sections {
		l.names = append(l.names, s)
	}
	slices.Sort(l.names)
	return l
}

func (l *loader) fail(at Origin, key, format string, args ...any) {
	if key != "" {
		l.failed[key] = true
	}
	l.errs = append(l.errs, Error{Origin: at, Key: key, Problem: fmt.Sprintf(format, args...)})
}

// applyEnviron applies the variables. If a variable occurs twice, the last value wins, as in a
// shell.
func (l *loader) applyEnviron(environ []string) {
	byEnv := map[string]field{}
	var names []string
	for _, f := range l.fields {
		byEnv[f.env()] = f
		names = append(names, f.env())
	}
	slices.Sort(names)
	given := map[string]string{}
	for _, e := range environ {
		if name, v, ok := strings.Cut(e, "="); ok && strings.HasPrefix(name, envPrefix) && name != EnvConfig {
			given[name] = v
		}
	}
	order := make([]string, 0, len(given))
	for name := range given {
		order = append(order, name)
	}
	slices.Sort(order)
	for _, name := range order {
		at := Origin{Env: name}
		f, ok := byEnv[presentEnv(name)]
		if !ok {
			l.fail(at, "", "unknown variable: must be %s and a key in upper case%s", envPrefix, didYouMean(name, names))
			continue
		}
		l.set(f, at, func() error { return f.val.fromText(given[name]) })
	}
}
