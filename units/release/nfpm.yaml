# Settings for the .deb and .rpm packages. build.sh sets the variables and prepares the files.
name: quorumd
arch: ${ARCH}
platform: linux
version: ${VERSION}
section: admin
maintainer: quorumd <https://github.com/quorumd/quorumd>
description: Runs etcd safely in an EC2 Auto Scaling group.
homepage: https://github.com/quorumd/quorumd
license: Apache-2.0
rpm: {buildhost: localhost} # so that builds on different machines give the same file
contents:
- {src: "${ROOT}", dst: /, type: tree, expand: true}
# The file stays after dpkg -r, because etcd does, too.
- {src: units/release/needrestart.conf, dst: /etc/needrestart/conf.d/quorumd.conf, type: "config|noreplace", file_info: {mode: 0644}}
scripts:
  postinstall: units/release/after-install.sh
  preremove: units/release/before-remove.sh
  postremove: units/release/after-remove.sh
