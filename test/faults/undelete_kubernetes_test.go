//go:build faults && linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
)

const shopPods = `"selector": {"matchLabels": {"app": "%[1]s"}},
	"template": {"metadata": {"labels": {"app": "%[1]s"}}, "spec": {"containers": [{"name": "main", "image": "none"}]}}`

// shopObjects returns the objects of the namespace shop. The controllers add pods, a ReplicaSet, a claim and more.
func shopObjects() string {
	items := []string{
		fmt.Sprintf(`{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "%[1]s"}, "spec": {"replicas": 3, `+shopPods+`}}`, "web"),
		fmt.Sprintf(`{"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "%[1]s"}, "spec": {`+shopPods+`, "volumeClaimTemplates":
			[{"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}]}}`, "db"),
		`{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": {"ports": [{"port": 80}]}}`,
	}
	for i := range 30 {
		items = append(items, fmt.Sprintf(`{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings-%d"}}`, i))
	}
	return strings.Join(items, "\n")
}

// listShop prints each object of the namespace with its uid, and with the time of its deletion if it is marked.
const listShop = `columns=custom-columns=KIND:.kind,NAME:.metadata.name,UID:.metadata.uid,DELETED:.metadata.deletionTimestamp
kubectl get namespace shop --no-headers -o $columns
kubectl -n shop get deploy,rs,sts,controllerrevisions,pods,pvc,svc,sa,cm --no-headers -o $columns`

// undeleteNamespace types the manual's steps. Only the process of the controller manager replaces its unit.
func undeleteNamespace(w *world) error {
	h, k, programs := w.awaitStoredLog(), w.startKubernetes(), filepath.Dir(*apiserver)
	defer k.stop()
	config, objects := filepath.Join(w.Dir(), "kubeconfig"), filepath.Join(w.Dir(), "shop.json")
	must(os.WriteFile(objects, []byte(shopObjects()), 0o600))
	env := []string{"KUBECONFIG=" + config, "KUBECACHEDIR=" + w.Dir(), "PATH=" + programs + ":" + os.Getenv("PATH")}
	sh := func(line string) string { return w.typed(h, line, env...) }
	until := func(what, line, want string) {
		must(fleetcheck.Until(w.ctx, time.Second, what, func(context.Context) error {
			if out := strings.TrimSpace(sh(line)); out != want {
				return fmt.Errorf("%s prints %q", line, out)
			}
			return nil
		}))
	}
	sh("kubectl config set-cluster test --insecure-skip-tls-verify --server " + k.url +
		"; kubectl config set-credentials test --token token; kubectl config set-context test --cluster test --user test; kubectl config use-context test")
	stop := w.startControllers(programs, config)
	defer func() { stop() }()
	sh("kubectl create secret generic old; kubectl create namespace shop; kubectl -n shop create --validate=false -f " + objects)
	until("the objects of the controllers", "kubectl -n shop get pods,pvc,cm -o name | grep -v kube-root-ca | wc -l", "35")
	before := sh(listShop)

	sh("kubectl delete namespace shop --wait=false")
	until("the first deletion", "kubectl -n shop get cm -o name | wc -l", "0")
	sh("kubectl delete secret old")
	until("the end of the namespace", "kubectl get namespace shop --ignore-not-found", "")

	var last string
	for _, line := range manualSteps("Kubernetes") {
		switch {
		case line == "systemctl stop kube-controller-manager":
			stop()
		case line == "systemctl start kube-controller-manager":
			stop = w.startControllers(programs, config)
		case strings.HasPrefix(line, "quorumd backup undelete"):
			printed := undoIn(last)
			if _, patterns, _ := strings.Cut(line, " --match"); !strings.HasSuffix(printed, patterns) {
				return fmt.Errorf("the command has other patterns than in the manual:\n%s", last)
			}
			line = printed
			fallthrough
		default:
			last = sh(line)
			fmt.Printf("$ %s\n%s", line, last)
		}
	}

	// The garbage collector and the other controllers have seen all objects when they handle later ones.
	must(k.send("POST", configMaps, `{"metadata": {"name": "orphan", "ownerReferences": [{"apiVersion": "v1", "kind": "Secret", "name": "none", "uid": "none"}]}}`))
	sh("kubectl create deployment later --image none")
	until("the controllers", "kubectl get cm orphan --ignore-not-found; kubectl get pods -o name | wc -l", "1")
	if diff := cmp.Diff(before, sh(listShop)); diff != "" {
		return fmt.Errorf("the objects differ from those before the deletion (-want +got):\n%s", diff)
	}
	if sh("kubectl get secret old --ignore-not-found") != "" {
		return errors.New("the Secret that was deleted on purpose is back")
	}
	fmt.Printf("Kubernetes has all %d objects with their uids\n", strings.Count(before, "\n"))
	return nil
}

// startControllers starts kube-controller-manager, and returns the function that ends it.
func (w *world) startControllers(programs, kubeconfig string) (stop func()) {
	ctx, cancel := context.WithCancel(w.ctx)
	cmd := exec.CommandContext(ctx, filepath.Join(programs, "kube-controller-manager"), "--kubeconfig="+kubeconfig, "--secure-port=0", "--leader-elect=false",
		"--flex-volume-plugin-dir="+filepath.Join(w.Dir(), "plugins"))
	must(cmd.Start())
	return func() { cancel(); _ = cmd.Wait() } // the process is killed
}
