package backupkey

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/quorumd/quorumd/agent/config"
)

// remote is a source whose reads are expensive.
type remote struct {
	text  string
	err   error
	reads int
}

func (r *remote) String() string                       { return "the remote" }
func (r *remote) Read(context.Context) (string, error) { r.reads++; return r.text, r.err }

func (r *remote) renew(t *testing.T) (public string) {
	var err error
	if r.text, public, err = Prepend(r.text); err != nil {
		t.Fatal(err)
	}
	return public
}

func TestRing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, source := t.Context(), new(remote)
		ring, first := &Ring{Source: source}, source.renew(t)
		want := func(when string, f Freshness, reads int, keys ...string) {
			t.Helper()
			if got, err := ring.Recipients(ctx, f); !slices.Equal(got, keys) || (err == nil) != (keys != nil) || source.reads != reads {
				t.Errorf("%s: got %v and the error %v after %d reads, want %v after %d", when, got, err, source.reads, keys, reads)
			}
		}
		want("at first", Cached, 1, first)
		second := source.renew(t)
		time.Sleep(time.Hour)
		want("for a segment", Cached, 1, first)
		for _, key := range []string{second, first} {
			if _, err := ring.For(ctx, []string{key}); err != nil {
				t.Error(err)
			}
		}
		want("after a file with the new key", Cached, 2, second)
		source.err = errors.New("timeout")
		want("during an outage", Now, 3, second)
		source.text, source.err = "", nil
		want("after the loss", Now, 4)
		if got, err := ring.RecipientsOfLastData(ctx); !slices.Equal(got, []string{second}) {
			t.Errorf("the last data gets %v, error %v", got, err)
		}
		third := source.renew(t)
		time.Sleep(time.Minute)
		want("after the repair", Cached, 5, third)
	})
}

func TestNoMessageHasPrivateKey(t *testing.T) {
	source := new(remote)
	public := source.renew(t)
	private := strings.Split(source.text, "\n")[1]
	keys, _ := Parse(source.text, "")
	messages := fmt.Sprintf("%v %+v %v %v", keys, &Ring{Given: keys}, config.CheckPublicKey(private), config.CheckPublicKey(public+private))
	for text, want := range map[string]string{private[:60]: "cut or changed", "key: " + private: "joined", "key": "no private key", public: "is a public key", "#" + private[:60]: "cut or changed", "#": "has no key"} {
		_, err := Parse(text, "the file")
		if messages += fmt.Sprint(err); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got the error %v, want %q", err, want)
		}
	}
	if _, err := keys.Decrypt(strings.NewReader(private + "\n")); config.HasPrivateKey(messages + err.Error()) {
		t.Errorf("a private key is in %s %v", messages, err)
	}
}

func TestFailedDownloadIsNoChange(t *testing.T) {
	source, failure := new(remote), errors.New("connection lost")
	source.renew(t)
	keys, _ := Parse(source.text, "")
	for _, size := range []int64{0, 50, 300} {
		r, err := Encrypt(strings.NewReader(strings.Repeat("a", 500)), keys.Public())
		if err == nil {
			r, err = keys.Decrypt(io.MultiReader(io.LimitReader(r, size), iotest.ErrReader(failure)))
		}
		if err == nil {
			_, err = io.ReadAll(r)
		}
		if err != failure {
			t.Errorf("after %d bytes: got the error %v", size, err)
		}
	}
}
