package mistakes

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/etcd/rebuild"
)

// history makes one revision for each request, beginning with 1.
type history struct {
	Finder
	at rebuild.Deletion
}

func (h *history) wait(seconds int) { h.at.Time = h.at.Time.Add(time.Duration(seconds) * time.Second) }

func (h *history) add(c rebuild.Change) {
	h.at.Revision++
	c.Deletion = h.at
	h.Add(c, time.Time{})
}

func bytesOf(keys string) (all [][]byte) {
	for key := range strings.FieldsSeq(keys) {
		all = append(all, []byte(key))
	}
	return all
}

func (h *history) create(keys string) { h.add(rebuild.Change{Created: bytesOf(keys)}) }
func (h *history) update(keys string) { h.add(rebuild.Change{Updated: bytesOf(keys)}) }
func (h *history) delete(keys string) { h.add(rebuild.Change{Deleted: bytesOf(keys)}) }

func (h *history) deleteEach(prefix string, n int) {
	for i := range n {
		h.delete(fmt.Sprint(prefix, i))
	}
}

func TestMistakes(t *testing.T) {
	for name, c := range map[string]struct {
		play func(*history)
		want []string
	}{
		"a namespace with slow pods, between other deletions": {func(h *history) {
			h.update("/r/namespaces/shop")
			h.wait(60)
			h.delete("/r/pods/shop/routine")
			h.wait(60)
			h.update("/r/namespaces/shop") // revision 3
			h.wait(5)
			h.deleteEach("/r/configmaps/shop/c", 3)
			h.delete("/r/secrets/other/shop")
			h.delete("/r/services/specs/shop/web")
			h.update("/r/namespaces/shop")
			h.wait(900)
			h.deleteEach("/r/pods/shop/p", 20)
			h.wait(16)
			h.delete("/r/namespaces/shop")
		}, []string{"1 before 1: [/r/pods/shop/routine]", "25 before 2: [/r/*/shop/* /r/namespaces/shop]", "1 before 6: [/r/secrets/other/shop]"}},
		"a definition that is updated twice before its objects are deleted": {func(h *history) {
			h.update("/r/crds/widgets")
			h.update("/r/crds/widgets")
			h.update("/r/crds/widgets")
			h.deleteEach("/r/example.com/widgets/w", 12)
			h.delete("/r/crds/widgets")
		}, []string{"13 before 0: [/r/example.com/widgets/w* /r/crds/widgets]"}},
		"keys that were created after an update of another one": {func(h *history) {
			h.update("/a/0")
			h.create("/a/1")
			h.deleteEach("/a/", 2)
		}, []string{"2 before 2: [/a/*]"}},
		"one request goes back no further than itself": {func(h *history) {
			h.update("/a/1")
			h.delete("/a/1 /a/2 /b/x")
		}, []string{"3 before 1: [/a/* /b/x]"}},
		"a loop over a tree": {func(h *history) {
			for i := range 6 {
				h.deleteEach(fmt.Sprint("/app/", i, "/"), 2)
				h.wait(9)
			}
		}, []string{"12 before 0: [/app/*]"}},
		"small directories before a large one above them": {func(h *history) {
			h.deleteEach("/shop/a/", 4)
			h.deleteEach("/shop/b/", 4)
			h.deleteEach("/shop/k", 12)
		}, []string{"20 before 0: [/shop/k* /shop/a/* /shop/b/*]"}},
		"small directories within a large one": {func(h *history) {
			h.deleteEach("/app/c", 3)
			h.delete("/app/deep/er/x")
			h.deleteEach("/app/users/", 6)
			h.deleteEach("/app/w", 7)
		}, []string{"17 before 0: [/app/*]"}},
		"large directories between small ones, and a pause": {func(h *history) {
			h.deleteEach("/big/a/", 9)
			h.deleteEach("/big/b/", 12)
			h.deleteEach("/big/c/", 9)
			h.deleteEach("/big/d/", 12)
			h.wait(11)
			h.delete("/big/e/1")
		}, []string{"42 before 0: [/big/a/* /big/b/* /big/c/* /big/d/*]", "1 before 42: [/big/e/1]"}},
		"a large request next to another one": {func(h *history) {
			h.delete("/a/0 /a/1 /a/2 /a/3 /a/4 /a/5 /a/6 /a/7 /a/8 /a/9")
			h.delete("/a/x")
		}, []string{"10 before 0: [/a/*]", "1 before 1: [/a/x]"}},
		"a Secret elsewhere during the deletion of a namespace": {func(h *history) {
			h.update("/registry/namespaces/shop")
			h.wait(5)
			h.deleteEach("/registry/configmaps/shop/c", 30)
			h.delete("/registry/secrets/other/old")
			h.delete("/registry/secrets/shop/token")
			h.delete("/registry/deployments/shop/web")
			h.delete("/registry/namespaces/shop")
		}, []string{"33 before 0: [/registry/*/shop/* /registry/namespaces/shop]", "1 before 31: [/registry/secrets/other/old]"}},
		"a Secret elsewhere during the deletion of all Secrets of a namespace, and of all nodes": {func(h *history) {
			h.delete("/registry/secrets/other/old")
			h.deleteEach("/registry/secrets/shop/s", 12)
			h.deleteEach("/registry/minions/n", 12)
		}, []string{"1 before 0: [/registry/secrets/other/old]", "12 before 1: [/registry/secrets/shop/s*]", "12 before 13: [/registry/minions/n*]"}},
		"a pause and another user": {func(h *history) {
			h.deleteEach("/a/x", 2)
			h.wait(11)
			h.deleteEach("/a/y", 2)
			h.at.User = "other"
			h.deleteEach("/a/z", 2)
		}, []string{"2 before 0: [/a/x*]", "2 before 2: [/a/y*]", "2 before 4: [/a/z*]"}},
		"a key that exists only during the mistake": {func(h *history) {
			h.delete("/a/old/1")
			h.create("/a/new/1")
			h.delete("/a/new/1")
		}, []string{"2 before 0: [/a/old/1]"}},
		"keys without directories": {func(h *history) { h.deleteEach("k*", 3) }, []string{`3 before 0: [k\**]`}},
	} {
		h := &history{at: rebuild.Deletion{Time: time.Unix(1e9, 0)}}
		c.play(h)
		var got []string
		for _, m := range h.Mistakes() {
			got = append(got, fmt.Sprintf("%d before %d: %s", m.Keys, m.Before, m.Patterns))
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
