#!/bin/sh
# Runs after the package was installed or upgraded. It starts no agent that is stopped.
# etcd keeps running while the agent restarts, and the node keeps a lock that it holds.
journalctl --update-catalog || true
[ -d /run/systemd/system ] || exit 0 # systemd does not run while an image is built
systemctl daemon-reload || true
systemctl --quiet is-active quorumd.service || exit 0
systemctl restart quorumd.service || echo "quorumd: the agent did not restart: run 'journalctl -u quorumd'" >&2
