package events

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

func at(second int) time.Time { return time.Unix(1e9+int64(second), 0).UTC() }

func done(kind Kind, from, to int) Event {
	return Event{NewID(kind, strconv.Itoa(from)), kind, Beginning{Time: at(from), Node: "a", Cause: Operator}, End{Ended: at(to), Outcome: Done}, false}
}

func TestFlappingKeepsRecovery(t *testing.T) {
	l := List{}.With(done(Recovery, 0, 0))
	for i := range 200 {
		l = l.With(done(Join, 2*i+1, 2*i+2), done(Outage, 2*i+1, 2*i+2), done(Kind("new"+strconv.Itoa(i)), 2*i+1, 2*i+2))
	}
	if len(l) != 3*KeptOfKind+1 || l[0].Kind != Recovery || l[1].Time != at(301) {
		t.Errorf("the list has %d events and begins with %v, want the recovery and the newest of the others", len(l), l[:2])
	}
}

// TestAnyOrder checks that nodes agree, because they would otherwise overwrite each other for ever.
func TestAnyOrder(t *testing.T) {
	own := Event{ID: "leave-1", Kind: Leave, Beginning: Beginning{Time: at(5), Node: "a", Cause: SpotInterruption}}
	witness := Event{"leave-1", Leave, Beginning{Time: at(4)}, End{Ended: at(9), Outcome: Done}, false}
	unsure := Event{"leave-1", Leave, Beginning{Time: at(6)}, End{at(7), UnknownOutcome, "gone"}, false}
	accounts := []Event{own, witness, unsure, done(Outage, 20, 60), done(Outage, 22, 59), done(Outage, 61, 70)}
	want := List{{"leave-1", Leave, own.Beginning, witness.End, false}, done(Outage, 20, 59), done(Outage, 61, 70)}
	random := rand.New(rand.NewPCG(1, 1))
	for range 200 {
		random.Shuffle(len(accounts), func(i, j int) { accounts[i], accounts[j] = accounts[j], accounts[i] })
		cut := random.IntN(len(accounts))
		if got := (List{}).With(accounts[:cut]...).With(List{}.With(accounts[cut:]...)...).With(accounts...); !slices.Equal(got, want) {
			t.Fatalf("%v gives %v, want %v", accounts, got, want)
		}
	}
}

func TestReasonsStayText(t *testing.T) {
	for _, reason := range []string{"<script>", `"\`, "\x1b[2J\n\u202e", "\xff", "日本語", "%s"} {
		e := done(Reboot, 1, 2)
		e.Detail, e.Result = strings.Repeat(reason, 2000), strings.Repeat(reason, 2000)
		e = List{}.With(e)[0]
		data, _ := Encode(e)
		if read, err := Decode(data); err != nil || read != e || strings.ContainsAny(e.Text(), "\x1b\n\u202e") {
			t.Errorf("%q is stored in %d bytes, and read as %q, %v", reason, len(data), read.Text(), err)
		}
	}
}

// version1 must stay readable.
const version1 = `{"version":1,"id":"reboot-1","kind":"reboot","time":"2001-09-09T01:46:41Z","node":"a","member":"b","boot":"c","cause":"update","detail":"d","ended":"2001-09-09T01:46:42Z","outcome":"done","result":"e"}`

func TestFileSkipsBadLines(t *testing.T) {
	const later = `{"version":2,"time":7}`
	f := ParseFile("f", []byte(strings.Join([]string{version1[:50], later, "null", version1, strings.Replace(version1, "reboot-1", "../x", 1)}, "\n")))
	want := Event{"reboot-1", Reboot, Beginning{at(1), "a", 0xb, "c", Update, "d"}, End{at(2), Done, "e"}, false}
	if !slices.Equal(f.Events, List{want}) || len(f.Skipped) != 4 || !strings.Contains(f.Skipped[1], "line 2 of f is skipped, because a later release") {
		t.Errorf("got %v and %q, want one event and four messages", f.Events, f.Skipped)
	}
	if data, err := f.Bytes(); err != nil || string(data) != later+"\n"+version1+"\n" {
		t.Errorf("the file becomes %s, %v; want the event, and the line of the later release", data, err)
	}
	if _, err := Decode([]byte(later)); !errors.Is(err, ErrLater) {
		t.Errorf("a later version gives %v", err)
	}
}

func TestManualHasEachKind(t *testing.T) {
	page, err := os.ReadFile("../../../docs/operate.md")
	for _, kind := range Kinds() {
		if !bytes.Contains(page, []byte("`"+kind+"`")) {
			t.Errorf("docs/operate.md lacks %s (%v)", kind, err)
		}
	}
}

// FuzzDecode checks that an agent can store whatever it has read, and then reads the same.
func FuzzDecode(f *testing.F) {
	f.Add([]byte(version1))
	f.Fuzz(func(t *testing.T, data []byte) {
		if e, err := Decode(data); err == nil {
			data, _ = Encode(e)
			if again, err := Decode(data); again != e {
				t.Errorf("%v is read back as %v, %v", e, again, err)
			}
		}
	})
}
