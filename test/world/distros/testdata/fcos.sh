useradd --system zincati

# The host's disk is an overlay, which cannot carry another one. Its cgroups have no controllers.
printf '[storage]\ndriver = "vfs"\nrunroot = "/run/containers/storage"\ngraphroot = "/var/lib/containers/storage"\n' >/etc/containers/storage.conf
printf '[containers]\npids_limit = 0\n' >/etc/containers/containers.conf
