package launch

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// VariablesFile returns the file to which an operator adds a variable for etcd, or "" if the unit has
// no such file. It prefers the file from which etcd gets the most variables. etcd ignores them all if
// it has the option config-file.
func (e *Etcd) VariablesFile() string {
	count := map[string]int{}
	for _, f := range e.unit.EnvironmentFiles {
		// Such a file can be missing, or have only comments. A file with another name possibly belongs to
		// other services.
		if strings.Contains(f.Path, "etcd") && !strings.ContainsAny(f.Path, "*?[") {
			count[f.Path] = 0
		}
	}
	for name, v := range e.starts[0].env {
		if i := strings.LastIndexByte(v.origin, ':'); i > 0 && strings.HasPrefix(name, "ETCD_") && !v.generated {
			count[v.origin[:i]]++
		}
	}
	files := slices.DeleteFunc(slices.Sorted(maps.Keys(count)), func(path string) bool { return !e.takesVariables(path) })
	if len(files) == 0 {
		return ""
	}
	return slices.MaxFunc(files, func(a, b string) int { return cmp.Compare(count[a], count[b]) })
}

// takesVariables reports whether a new variable in a file reaches etcd, also after a boot.
func (e *Etcd) takesVariables(path string) bool {
	isTemporary := strings.HasPrefix(path, "/run/") || strings.HasPrefix(path, "/var/run/")
	isOfPackage := strings.HasPrefix(path, "/usr/") && !strings.HasPrefix(path, "/usr/local/")
	// A container gets only those variables of the unit that its command names.
	staysOutside := e.InContainer && slices.ContainsFunc(e.unit.EnvironmentFiles, func(f EnvironmentFile) bool {
		return slices.Contains(matches(f.Path), path)
	})
	isRewritten := slices.ContainsFunc(e.unit.StartPre, func(c Command) bool {
		return strings.Contains(strings.Join(c.Argv, " "), path)
	})
	return filepath.IsAbs(path) && !slices.Contains(e.unit.Sources, path) && !isTemporary && !isOfPackage && !staysOutside && !isRewritten
}
