#!/bin/sh
# Makes systemd forget the deleted units and messages.
journalctl --update-catalog || true
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
