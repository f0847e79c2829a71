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
scripts:
  postinstall: units/release/after-install.sh
  preremove: units/release/before-remove.sh
  postremove: units/release/after-remove.sh
