package units

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
)

// KeepsFromContainer reports whether the service starts a container that certainly does not get one
// of the service's variables. Docker and Podman pass only the variables that their options name.
// The result is false if that is unknown, for example because a script starts the container. The
// parameter env is the result of [Service.Variables].
func (s Service) KeepsFromContainer(env map[string]string, variable string) bool {
	var commands [][]string
	for _, argv := range s.Commands {
		commands = append(commands, words(argv, env))
	}
	all := slices.Concat(commands...)
	// Another program can be the real server, and the container only prepares something for it.
	if len(commands) == 0 || !slices.ContainsFunc(commands[len(commands)-1], isEngine) || !slices.ContainsFunc(commands, createsContainer) {
		return false
	}
	// An earlier unit possibly creates the container that this service starts.
	if slices.Contains(all, "start") && !slices.Contains(all, "create") {
		return false
	}
	for i, w := range all {
		if names(w, variable) || w == "--env-host" || w == "--env-file" && i+1 < len(all) && mayPass(all[i+1], variable, all) {
			return false
		}
	}
	return true
}

// words splits a command at spaces and punctuation. For a variable such as $OPTIONS, the result has
// both its name and the words of its value.
func words(argv []string, env map[string]string) []string {
	text := os.Expand(strings.Join(argv, " "), func(name string) string { return " " + name + " " + env[name] })
	return strings.FieldsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`="';>`, r) })
}

func isEngine(word string) bool {
	return filepath.Base(word) == "docker" || filepath.Base(word) == "podman"
}

func createsContainer(command []string) bool {
	return slices.ContainsFunc(command, isEngine) && (slices.Contains(command, "run") || slices.Contains(command, "create"))
}

// names reports whether a word is the variable's name, or a pattern such as ETCD_* that matches it.
func names(word, variable string) bool {
	prefix, isPattern := strings.CutSuffix(word, "*")
	return word == variable || isPattern && strings.HasPrefix(variable, prefix)
}

// mayPass reports whether a file of the option --env-file possibly passes a variable. A line with
// only the name does that. The content is unknown if the file cannot be read, if it is below /run, or
// if the commands name it twice, because the service then probably writes it at each start.
func mayPass(file, variable string, commands []string) bool {
	text, err := os.ReadFile(file)
	if err != nil || strings.HasPrefix(file, "/run/") || slices.Contains(commands[slices.Index(commands, file)+1:], file) {
		return true
	}
	return slices.ContainsFunc(strings.Split(string(text), "\n"), func(line string) bool { return names(strings.TrimSpace(line), variable) })
}
