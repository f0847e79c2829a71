// Package kubeadm makes a configuration of the agent from the static pod in which kubeadm runs etcd. It only
// reads the files of Kubernetes.
package kubeadm

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/quorumd/quorumd/agent/smallfile"
)

// DefaultManifest is where kubeadm writes etcd's pod.
const DefaultManifest = "/etc/kubernetes/manifests/etcd.yaml"

// manifest has the parts of a pod that say how a program runs.
type manifest struct {
	Spec struct {
		Containers []container
		Volumes    []struct {
			Name     string
			HostPath struct{ Path string } `yaml:"hostPath"`
		}
	}
}

type container struct {
	Name, Image   string
	Command, Args []string
	Env           []struct{ Name, Value string }
	VolumeMounts  []struct {
		Name      string
		MountPath string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
}

// pod is one container of a manifest.
type pod struct {
	container
	// hostPaths has the directory on the host for each directory that is mounted in the container.
	hostPaths map[string]string
}

// readPod reads the container with a name.
func readPod(path, name string) (pod, error) {
	data, err := smallfile.Read(path, smallfile.MaxText)
	if err != nil {
		return pod{}, err
	}
	var m manifest
	if err := yaml.Unmarshal(smallfile.UTF8(data), &m); err != nil {
		return pod{}, fmt.Errorf("%s is no manifest of a pod: %w", path, err)
	}
	i := slices.IndexFunc(m.Spec.Containers, func(c container) bool { return c.Name == name })
	if i < 0 {
		return pod{}, fmt.Errorf("%s has no container with the name %s: name etcd's manifest with --manifest", path, name)
	}
	p := pod{m.Spec.Containers[i], map[string]string{}}
	for _, mount := range p.VolumeMounts {
		for _, v := range m.Spec.Volumes {
			if v.Name == mount.Name && v.HostPath.Path != "" {
				p.hostPaths[filepath.Clean(mount.MountPath)] = v.HostPath.Path
			}
		}
	}
	return p, nil
}

// readEtcd reads etcd's container. If there is no manifest, the error says where etcd runs instead.
func readEtcd(path string) (pod, error) {
	p, err := readPod(path, "etcd")
	if !errors.Is(err, fs.ErrNotExist) {
		return p, err
	}
	server, err := readPod(filepath.Join(filepath.Dir(path), "kube-apiserver.yaml"), "kube-apiserver")
	if urls := server.flag("etcd-servers"); err == nil && urls != "" && !strings.Contains(urls, "//127.0.0.1:") {
		return pod{}, fmt.Errorf("%s does not exist, and kube-apiserver uses the external etcd at %s: install quorumd on those machines instead (docs/kubernetes.md, An external etcd)", path, urls)
	}
	return pod{}, fmt.Errorf("%s does not exist: run this command on a node of the control plane, after kubeadm init or kubeadm join, or name the file with --manifest", path)
}

// flag returns the last value of a flag, or "".
func (p pod) flag(name string) (value string) {
	words := slices.Concat(p.Command, p.Args)
	for i, word := range words {
		key, rest, hasValue := strings.Cut(word, "=")
		if key != "--"+name && key != "-"+name {
			continue
		}
		if value = rest; !hasValue && i+1 < len(words) {
			value = words[i+1]
		}
	}
	return value
}

// option returns one of etcd's options, from its flag or its variable.
func (p pod) option(name string) string {
	value, variable := p.flag(name), "ETCD_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	for _, e := range p.Env {
		if e.Name == variable && value == "" {
			value = e.Value
		}
	}
	return value
}

// onHost returns where the host has a path of the container. It returns false if no volume has it.
func (p pod) onHost(path string) (string, bool) {
	for dir := filepath.Clean(path); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if host, mounted := p.hostPaths[dir]; mounted {
			return filepath.Join(host, strings.TrimPrefix(filepath.Clean(path), dir)), true
		}
	}
	return "", false
}
