#!/bin/sh
# Stops the agent before its binary is deleted. etcd keeps running. dpkg and rpm also run this
# script for an upgrade, but with another argument.
case $1 in remove | 0) ;; *) exit 0 ;; esac
now=
if [ -d /run/systemd/system ]; then now=--now; fi
systemctl disable $now quorumd-doctor.service quorumd-shutdown.service quorumd.service || true
