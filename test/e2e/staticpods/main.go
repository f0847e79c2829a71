// Command staticpods stands in for the kubelet on the hosts of the lab. The real one exits there, because it cannot change
// the settings of the kernel, which the hosts share with this machine.
// It runs the command of each manifest in /etc/kubernetes/manifests as a plain process. Like the kubelet, it
// restarts a process that ends or whose manifest changes, and stops one whose manifest is gone.
package main

import (
	"bytes"
	"context"
	"errors"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"go.yaml.in/yaml/v3"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var pods sync.WaitGroup
	for _, name := range []string{"etcd", "kube-apiserver"} {
		pods.Go(func() {
			for pause(ctx) {
				if err := run(ctx, filepath.Join("/etc/kubernetes/manifests", name+".yaml")); err != nil && !errors.Is(err, os.ErrNotExist) {
					log.Printf("%s: %v", name, err)
				}
			}
		})
	}
	pods.Wait()
}

// run runs the pod of a manifest until it ends, or until the manifest changes.
func run(ctx context.Context, manifest string) error {
	text, err := os.ReadFile(manifest)
	if err != nil {
		return err
	}
	var pod struct {
		Spec struct{ Containers []struct{ Command []string } }
	}
	if err := yaml.Unmarshal(text, &pod); err != nil || len(pod.Spec.Containers) == 0 {
		return errors.Join(errors.New("invalid manifest"), err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		for pause(ctx) {
			if now, _ := os.ReadFile(manifest); !bytes.Equal(now, text) { // a missing file is a change
				return
			}
		}
	}()
	argv := pod.Spec.Containers[0].Command
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stderr, cmd.WaitDelay = os.Stderr, 5*time.Second
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	return cmd.Run()
}

func pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(time.Second):
		return true
	}
}
