package launch

import (
	"fmt"
	"strings"
)

// The image is the first argument of "docker run" that is neither an option nor an option's value.
// So the reader must know which options have a value. These are the options of Docker 26 and podman 5,
// including those before the word "run".
var (
	engineSwitches = setOf(`debug detach disable-content-trust env-host help http-proxy init interactive no-healthcheck no-hostname no-hosts
		oom-kill-disable passwd privileged publish-all quiet read-only read-only-tmpfs remote replace rm rmi rootfs sig-proxy syslog tls
		tls-verify tlsverify transient-store tty unsetenv-all use-api-socket`)
	engineValues = setOf(`add-host annotation arch attach authfile blkio-weight blkio-weight-device cap-add cap-drop cert-dir cgroup-conf
		cgroup-manager cgroup-parent cgroupns cgroups chrootdirs cidfile config conmon conmon-pidfile connection context cpu-count cpu-percent cpu-period
		cpu-quota cpu-rt-period cpu-rt-runtime cpu-shares cpus cpuset-cpus cpuset-mems creds decryption-key detach-keys device device-cgroup-rule
		device-read-bps device-read-iops device-write-bps device-write-iops dns dns-opt dns-option dns-search domainname entrypoint env
		env-file env-merge events-backend expose gidmap gpus group-add group-entry health-cmd health-interval health-log-destination
		health-max-log-count health-max-log-size health-on-failure health-retries health-start-interval health-start-period
		health-startup-cmd health-startup-interval health-startup-retries health-startup-success health-startup-timeout health-timeout
		hooks-dir host hostname hosts-file hostuser image-volume init-path io-maxbandwidth io-maxiops ip ip6 ipc isolation kernel-memory label
		label-file link link-local-ip log-driver log-level log-opt mac-address memory memory-reservation memory-swap memory-swappiness module mount
		name net net-alias network network-alias oom-score-adj os passwd-entry personality pid pidfile pids-limit platform pod pod-id-file
		preserve-fd preserve-fds publish pull rdt-class requires restart retry retry-delay root runroot runtime sdnotify seccomp-policy secret
		security-opt shm-size shm-size-systemd stop-signal stop-timeout storage-driver storage-opt subgidname subuidname sysctl systemd timeout
		tmpdir tmpfs tz uidmap ulimit umask unsetenv url user userns uts variant volume volume-driver volumes-from workdir`)
	engineLetters = map[byte]string{'a': "attach", 'c': "cpu-shares", 'D': "debug", 'd': "detach", 'e': "env", 'H': "host", 'h': "hostname", 'i': "interactive",
		'l': "label", 'm': "memory", 'P': "publish-all", 'p': "publish", 'q': "quiet", 't': "tty", 'u': "user", 'v': "volume", 'w': "workdir"}
)

func setOf(words string) map[string]bool {
	set := map[string]bool{}
	for _, w := range strings.Fields(words) {
		set[w] = true
	}
	return set
}

// option is an option of Docker or podman under its long name.
type option struct{ name, value string }

// engineOptions reads options up to the first other argument. hidden is why there can be more
// options. If it is unknown where the options end, rest is empty.
func (r *reader) engineOptions(origin string, args []string) (options []option, rest []string, hidden error) {
	for len(args) > 0 {
		arg := args[0]
		switch {
		case arg == "--":
			return options, args[1:], hidden
		case opaque(arg) && len(args) > 1 && continuesOptions(args[1]):
			args, hidden = args[1:], r.doubt(arg)
			continue
		case !strings.HasPrefix(arg, "-") || arg == "-":
			return options, args, hidden
		}
		args = args[1:]
		switches, o, complete := splitOption(arg)
		switch {
		case complete:
		case engineSwitches[o.name]:
			o.value = "true"
		case engineValues[o.name] && len(args) > 0:
			o.value, args = args[0], args[1:]
		case len(args) > 0 && !strings.HasPrefix(args[0], "-"):
			return options, nil, fmt.Errorf("%s: it is unknown whether the container's option %q has a value: write it as --option=value, or as --option=true", origin, short(arg))
		}
		options = append(append(options, switches...), o)
	}
	return options, nil, hidden
}

// continuesOptions reports whether the word after an unknown word shows that the image comes later.
func continuesOptions(word string) bool {
	if !strings.HasPrefix(word, "-") {
		return opaque(word) || strings.Contains(word, ":")
	}
	_, o, _ := splitOption(word)
	return o.name != "name" && (engineSwitches[o.name] || engineValues[o.name]) // etcd also has --name
}

// splitOption reads an argument such as --env=A=1, -eA=1 or -itv. complete is false if the last
// option has no value in this argument.
func splitOption(arg string) (switches []option, last option, complete bool) {
	if long, ok := strings.CutPrefix(arg, "--"); ok {
		last.name, last.value, complete = strings.Cut(long, "=")
		return nil, last, complete
	}
	for letters := arg[1:]; letters != ""; {
		last.name, letters = engineLetters[letters[0]], letters[1:]
		if letters != "" && (letters[0] == '=' || engineValues[last.name]) {
			return switches, option{last.name, strings.TrimPrefix(letters, "=")}, true
		}
		if letters != "" {
			switches = append(switches, option{last.name, "true"})
		}
	}
	return switches, last, false
}
