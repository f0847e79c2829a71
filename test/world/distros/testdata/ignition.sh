touch /etc/cloud/cloud-init.disabled

# Ignition labels the files that it writes, but this kernel has no SELinux.
mkdir -p /etc/selinux
echo SELINUXTYPE=targeted >/etc/selinux/config
ln -s /usr/bin/true /usr/sbin/setfiles

# Both systems let sshd read the keys that Ignition writes.
echo 'AuthorizedKeysFile .ssh/authorized_keys .ssh/authorized_keys.d/ignition' >/etc/ssh/sshd_config.d/ignition.conf

platform=aws
[ ! -e /usr/lib/ignition/user.ign ] || platform=metal
for stage in fetch files; do
	ignition --platform=$platform --stage=$stage --root=/sysroot --log-to-stdout >/run/ignition.log 2>&1 ||
		{ sed '/^Full config:/,$d' /run/ignition.log; exit 1; }
done

# Ignition enables units with presets, which systemd applies only at the first boot of a machine.
echo uninitialized >/etc/machine-id
