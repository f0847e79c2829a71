# Debian enables the units of all installed packages, but each system needs only some of them.
find /etc/systemd/system -path '*.wants/*' \( -name 'docker.*' -o -name 'containerd.*' -o -name 'netavark-*' \) -delete
rm /usr/lib/systemd/system-preset/*
echo 'disable *' >/usr/lib/systemd/system-preset/99-default.preset

# The user for operators. A test adds the key.
useradd --create-home --password '*' core
echo 'core ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/core
