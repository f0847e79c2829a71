//go:build linux

// Command wrapper starts etcd with Docker, in place of Flatcar's /usr/lib/flatcar/etcd-wrapper. It
// has the properties of that script on which quorumd depends:
//
//   - The container is called etcd-member, and replaces an old one. Docker downloads a missing image.
//   - The image is $ETCD_IMAGE, or else $ETCD_IMAGE_URL with the tag $ETCD_IMAGE_TAG.
//   - etcd runs as $ETCD_USER, who gets the data directory, and it has all variables of the unit.
//   - etcd sees $ETCD_DATA_DIR as /var/lib/etcd, $ETCD_SSL_DIR as /etc/ssl/certs, and /run.
//   - etcd is a child of Docker's daemon, so it is not in the unit's cgroup. The wrapper passes its
//     notifications on to systemd.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/exec"
	"os/user"
	"strings"
)

const (
	container = "etcd-member"
	dataDir   = "/var/lib/etcd"
	socket    = "/run/etcd-notify"
)

func main() {
	log.SetFlags(0)
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	owner, err := user.Lookup(os.Getenv("ETCD_USER"))
	if err != nil {
		return err
	}
	ids, data := owner.Uid+":"+owner.Gid, os.Getenv("ETCD_DATA_DIR")
	if err := errors.Join(os.MkdirAll(data, 0o700), os.Chmod(data, 0o700), command("chown", "-R", ids, data).Run()); err != nil {
		return fmt.Errorf("prepare %s: %w", data, err)
	}
	// Both commands fail if there is no old container.
	_ = exec.Command("docker", "stop", container).Run()
	_ = exec.Command("docker", "rm", "--force", container).Run()
	if err := relay(os.Getenv("NOTIFY_SOCKET")); err != nil {
		return fmt.Errorf("relay notifications: %w", err)
	}
	image := cmp.Or(os.Getenv("ETCD_IMAGE"), os.Getenv("ETCD_IMAGE_URL")+":"+os.Getenv("ETCD_IMAGE_TAG"))
	docker := command("docker", "run", "--name="+container, "--user="+ids, "--network=host", "--ipc=host",
		"--volume=/run:/run", "--volume="+data+":"+dataDir, "--volume="+os.Getenv("ETCD_SSL_DIR")+":/etc/ssl/certs:ro",
		"--env-file=/dev/stdin", "--env=ETCD_DATA_DIR="+dataDir, "--env=NOTIFY_SOCKET="+socket,
		"--entrypoint=/usr/local/bin/etcd", image)
	docker.Args = append(docker.Args, os.Args[1:]...)
	docker.Stdin = strings.NewReader(strings.Join(os.Environ(), "\n"))
	return docker.Run()
}

func command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd
}

// relay copies each message from the container's socket to systemd, until this process ends.
func relay(systemd string) error {
	out, err := net.Dial("unixgram", systemd)
	if err != nil {
		return err
	}
	_ = os.Remove(socket) // the socket of the last start
	in, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket})
	if err != nil {
		return err
	}
	go func() {
		_, err := io.Copy(out, in)
		log.Print("relay notifications: ", err)
	}()
	return os.Chmod(socket, 0o666)
}
