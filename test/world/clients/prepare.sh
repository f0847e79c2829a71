#!/usr/bin/env bash
# Installs etcd's clients for make clients into .cache/clients, and prints this directory:
#
#   kubernetes   kube-apiserver, kube-scheduler, kube-controller-manager, kubectl and kubeadm, from conda-forge
#   root         a copy of the lab's root file system, with Debian's PostgreSQL and Patroni
#
# Debian's packages go only into this copy, so no service or database starts on this machine. The
# script needs root. If micromamba is missing, it reports this and exits with 3.
set -euo pipefail
repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
cache=$repo/.cache/clients

kubernetes=(kubernetes-server=1.34.3 kubernetes-client=1.34.3 kubernetes-node=1.34.3)
packages="postgresql python3-click python3-dateutil python3-etcd python3-prettytable python3-psutil"
packages+=" python3-psycopg2 python3-urllib3 python3-yaml python3-cdiff"
# The lab has Debian 12, whose Patroni 3.0 is years old. Patroni consists only of Python files, so the
# package of Debian 13 works there, too.
patroni_suite=trixie

say() { echo "clients: $*" >&2; }

# is_current reports whether the part $1 was completely installed from $2.
is_current() { [ -f "$cache/$1.key" ] && [ "$(cat "$cache/$1.key")" = "$2" ]; }

install_kubernetes() {
	micromamba create -q -y -p "$cache/kubernetes" --override-channels -c conda-forge --no-deps "${kubernetes[@]}"
}

# The mount of /proc ends with its namespace.
install_root() {
	local root=$cache/root
	cp -a "${QUORUMD_LAB_CACHE:-$repo/.cache/lab}/base/root" "$root"
	printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d" # no package starts its service
	chmod 755 "$root/usr/sbin/policy-rc.d"
	mkdir -p "$root/etc/postgresql-common/createcluster.d"
	echo 'create_main_cluster = false' >"$root/etc/postgresql-common/createcluster.d/patroni.conf"
	cp -L /etc/hosts "$root/etc/"
	if [ -e /etc/resolv.conf ]; then cp -L /etc/resolv.conf "$root/etc/"; fi
	# shellcheck disable=SC2016 # the inner shell expands the variables
	unshare --mount --pid --fork --mount-proc="$root/proc" chroot "$root" \
		env -i PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive packages="$packages" suite="$patroni_suite" \
		${http_proxy:+"http_proxy=$http_proxy"} sh -ec '
		apt-get update -q
		apt-get install -y -q --no-install-recommends -o Dpkg::Options::=--force-unsafe-io $packages
		sed -i -E "s/ [a-z]+ main\$/ $suite main/" /etc/apt/sources.list
		apt-get update -q -o Acquire::Languages=none
		cd /tmp
		apt-get download -q patroni
		dpkg-deb -x patroni_*.deb patroni
		cp -a patroni/usr/bin/. /usr/bin/
		cp -a patroni/usr/lib/python3/. /usr/lib/python3/
		rm -r patroni patroni_*.deb
		patroni --version'
	rm -rf "$root"/usr/sbin/policy-rc.d "$root"/etc/{hosts,resolv.conf} "$root"/var/cache/apt/archives/*.deb "$root"/var/lib/apt/lists/*
}

# install installs the part $1, unless it was already installed from $2.
install() {
	if is_current "$1" "$2"; then return; fi
	say "installing $cache/$1; the output is in $cache/$1.log"
	rm -rf "${cache:?}/$1.key" "${cache:?}/$1"
	"install_$1" >"$cache/$1.log" 2>&1
	echo "$2" >"$cache/$1.key"
}

[ "$(id -u)" = 0 ] || { say "must be root (try: sudo make clients)"; exit 1; }
mkdir -p "$cache"
cache=$(realpath "$cache")
exec 9>"$cache/.lock"
flock 9
is_current kubernetes "${kubernetes[*]}" || command -v micromamba >/dev/null ||
	{ echo "SKIPPED: test/world/clients, because micromamba is not installed" >&2; exit 3; }
"$repo/test/world/systemdlab/prepare.sh"
install kubernetes "${kubernetes[*]}"
install root "$packages $patroni_suite"
echo "$cache"
