package cloudconfig

import "strings"

// The installer consists of a script that downloads the binaries, and a unit that runs the script.
// Only formats that cannot download files themselves need the installer.
const (
	installScript = "/etc/quorumd/install.sh"
	installUnit   = "quorumd-install.service"
)

// catalogLine installs the explanations that "journalctl -x" shows. On some systems, /usr/local is
// read-only. The agent also works without the explanations, so systemd ignores a failure.
const catalogLine = `ExecStartPost=-/bin/sh -c 'test -w /usr/local || exit 0; mkdir -p /usr/local/lib/systemd/catalog && ` +
	unitsBin + `/quorumd explain --output catalog >/usr/local/lib/systemd/catalog/quorumd.catalog && journalctl --update-catalog'
`

// installer adds the script that downloads missing binaries, and the unit that runs the script.
// systemd runs the script again until all downloads have succeeded.
func (b *builder) installer() {
	// Install etcd first, because the agent possibly starts etcd as soon as the agent itself runs.
	lines := installLine("etcd", b.options.Etcd) + installLine("quorumd", b.options.Binary)
	if lines == "" {
		return
	}
	before := []string{agentUnit}
	if !b.config.Worker() {
		before = append(before, b.config.Etcd.Unit)
	}
	b.file(installScript, 0o755, installHead+lines)
	b.unit(unit{name: installUnit, enabled: true, start: true, content: `[Unit]
Description=Download the binaries of quorumd and etcd
Wants=network-online.target
After=network-online.target
Before=` + strings.Join(before, " ") + `
StartLimitIntervalSec=0

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh ` + installScript + `
` + catalogLine + `Restart=on-failure
RestartSec=5s

[Install]
WantedBy=multi-user.target
`})
}

// installLine returns the script's line for one download. The URL and the checksum need no
// escaping, because urlPattern and sumPattern exclude quotes.
func installLine(name string, d Download) string {
	if d.Present || d.URL == "" {
		return ""
	}
	return "install_one " + strings.Join([]string{name, "'" + d.URL + "'", "'" + d.SHA256 + "'"}, " ") + "\n"
}

// installHead is the start of the install script. The script downloads each file to a temporary
// directory and checks it there, so systemd never starts a partial binary. With SELinux, the moved
// file also needs a new label. Otherwise systemd cannot execute it (203/EXEC).
const installHead = `#!/bin/sh
# This script runs at every boot. It downloads the binaries of quorumd and etcd if they are not
# installed yet.
set -eu
bin=${1:-` + unitsBin + `}
mkdir -p "$bin"
work=$(mktemp -d "$bin/.install.XXXXXX")
trap 'rm -rf "$work"' EXIT

` + installFunctions + `install_one() { # NAME URL SHA256
	if is_installed "$1" "$3"; then return; fi
	download "$@"
	put_all "$1" "$3"
}

`

// installFunctions download programs to the directory $bin. They need the empty directory $work.
// download recognizes an archive by the first bytes of gzip, because a signed URL does not end with its name.
const installFunctions = `fetch() { # URL FILE
	case $1 in
	file://*) cp "${1#file://}" "$2" ;;
	*)
		if command -v curl >/dev/null; then
			curl --fail --silent --show-error --location --connect-timeout 10 --max-time 600 --output "$2" "$1"
		else
			wget -q -O "$2" "$1"
		fi
		;;
	esac
}

put() { # FILE NAME
	if [ -x "$bin/$2" ] && cmp -s "$1" "$bin/$2"; then return; fi
	chmod 0755 "$1"
	mv -f "$1" "$bin/$2"
	if command -v restorecon >/dev/null; then restorecon "$bin" "$bin/$2" || true; fi
}

is_installed() { # NAME SHA256
	[ -n "$2" ] && [ -x "$bin/$1" ] && [ "$(cat "$bin/.$1.sha256" 2>/dev/null)" = "$2" ]
}

download() { # NAME URL SHA256
	fetch "$2" "$work/$1.download" && mkdir "$work/$1.d" || return 1
	sum=$(sha256sum "$work/$1.download" | cut -d ' ' -f 1)
	if [ -n "$3" ] && [ "$sum" != "$3" ]; then
		echo "${2%%\?*} has SHA-256 $sum, not $3: not installed" >&2
		return 1
	fi
	if [ "$(od -An -N2 -tx1 "$work/$1.download")" = " 1f 8b" ]; then
		tar -xzf "$work/$1.download" -C "$work/$1.d" --strip-components=1 --no-same-owner
	else
		mv "$work/$1.download" "$work/$1.d/$1"
	fi
}

put_all() { # NAME SHA256
	for tool in etcdctl etcdutl; do
		if [ -f "$work/$1.d/$tool" ]; then put "$work/$1.d/$tool" "$tool"; fi
	done
	put "$work/$1.d/$1" "$1"
	echo "$2" >"$bin/.$1.sha256"
}

`
