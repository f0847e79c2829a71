touch /etc/cloud/cloud-init.disabled
