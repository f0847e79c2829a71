#!/usr/bin/env bash
# Builds all files of a release into dist/VERSION: static binaries, .deb, .rpm, system extensions
# for Flatcar, an SBOM for each architecture, and SHA256SUMS. It needs no network once the module
# cache is full, and each build of a commit gives the same files.
#
#   units/release/build.sh            # the tag of the current commit, in a clean checkout
#   units/release/build.sh v0.0.0     # any checkout, to try the build
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
exec 3>&1 >&2 # stdout must only contain the directory, so the output of all tools goes to stderr

version=${1:-}
if [ -z "$version" ]; then
	version=$(git describe --tags --exact-match) || { echo "release: the current commit has no tag: add one, for example with git tag v1.2.3" >&2; exit 2; }
	test -z "$(git status --porcelain)" || { echo "release: the checkout has changes: commit them, or use git worktree" >&2; exit 2; }
fi
[[ $version =~ ^v[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.]+)?$ ]] || { echo "release: invalid version $version: must be like v1.2.3" >&2; exit 2; }
command -v mksquashfs >/dev/null || { echo "release: mksquashfs is missing: apt-get install squashfs-tools" >&2; exit 2; }

# Files in archives get the time of the commit, so that every build gives the same files.
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH CGO_ENABLED=0 GOOS=linux
revision=$(git rev-parse HEAD)
releases=https://github.com/quorumd/quorumd/releases/download
umask 022
out=$PWD/dist/$version
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
rm -rf "$out"
mkdir -p "$out"

# Build the tools for the architecture of this machine, because they run here.
for tool in github.com/goreleaser/nfpm/v2/cmd/nfpm github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod; do
	(cd units/release/tools && GOFLAGS=-buildvcs=false go build -trimpath -o "$work/" "$tool")
done

# stage copies the files that every package contains to the directory ROOT. Packages use /usr/bin,
# because /opt belongs to the machine's administrator.
stage() { # BINARY ROOT
	install -D -m 0755 "$1" "$2/usr/bin/quorumd"
	local file
	for file in quorumd quorumd-shutdown quorumd-doctor; do
		install -D -m 0644 "units/$file.service" "$2/usr/lib/systemd/system/$file.service"
	done
	# systemd does not read files in /usr/share, so these files are only examples. As an active
	# drop-in, the guard would prevent the start of an etcd that quorumd does not manage yet.
	for file in 10-quorumd-guard.conf 20-quorumd-stop.conf etcd-member.service sysusers-etcd.conf; do
		install -D -m 0644 "units/$file" "$2/usr/share/quorumd/$file"
	done
	install -D -m 0644 LICENSE "$2/usr/share/doc/quorumd/copyright"
	sed -i 's,/opt/bin/quorumd,/usr/bin/quorumd,g' "$2"/usr/lib/systemd/system/* "$2"/usr/share/quorumd/*
	find "$2" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
}

# sysext turns the files below ROOT into a system extension. systemd only accepts an extension that
# contains the file extension-release.quorumd. Upholds= starts the agent, because an extension
# cannot enable a unit.
sysext() { # ROOT ARCHITECTURE FILE
	mkdir -p "$1/usr/lib/extension-release.d" "$1/usr/lib/systemd/system/multi-user.target.d"
	printf 'ID=_any\nARCHITECTURE=%s\n' "$2" >"$1/usr/lib/extension-release.d/extension-release.quorumd"
	printf '[Unit]\nUpholds=quorumd.service quorumd-shutdown.service\n' >"$1/usr/lib/systemd/system/multi-user.target.d/10-quorumd.conf"
	find "$1" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
	mksquashfs "$1" "$3" -all-root -noappend -comp zstd -no-progress -quiet
}

for arch in amd64 arm64; do
	binary=$out/quorumd-$version-linux-$arch
	GOARCH=$arch go build -trimpath -buildvcs=false -tags grpcnotrace \
		-ldflags "-s -w -X main.version=$version -X main.revision=$revision -X main.releaseURL=$releases/$version/${binary##*/}" -o "$binary" ./cmd/quorumd
	root=$work/$arch
	stage "$binary" "$root"
	for format in deb rpm; do
		ARCH=$arch VERSION=$version ROOT=$root "$work/nfpm" package --config units/release/nfpm.yaml --packager $format --target "$out/"
	done
	case $arch in amd64) machine=x86-64 ;; *) machine=$arch ;; esac
	sysext "$root" "$machine" "$out/quorumd-$version-$machine.raw"
	"$work/cyclonedx-gomod" bin -json -noserial -version "$version" -output "$binary.cdx.json" "$binary"
	sed -i "s/\"timestamp\": \"[^\"]*\"/\"timestamp\": \"$(date -u -d "@$SOURCE_DATE_EPOCH" +%FT%TZ)\"/" "$binary.cdx.json"
done
(cd "$out" && sha256sum -- * >"$work/sums" && mv "$work/sums" SHA256SUMS && chmod 0644 SHA256SUMS)
echo "$out" >&3
