package explain

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/kit/awswords"
)

// TestStaticHasNoWordAboutAWS checks all that a node on the platform static can show, including the
// descriptions of the alerts.
func TestStaticHasNoWordAboutAWS(t *testing.T) {
	for _, e := range Static() {
		text := e.Meaning + " " + e.Do
		if word := awswords.AboutAWS(text); word != "" || strings.Contains(text, "quorumd recover") {
			t.Errorf("%s: the text is about AWS (%q): add the name to staticTexts, or to awsOnly: %s", e.Name, word, text)
		}
	}
	for _, name := range slices.AppendSeq(slices.Clone(awsOnly), maps.Keys(staticTexts)) {
		if _, found := Find(name); !found {
			t.Errorf("static.go has the unknown name %s", name)
		}
	}
}

// TestCatalogHasBothPlatforms checks what journalctl -x finds for one reason on each platform.
func TestCatalogHasBothPlatforms(t *testing.T) {
	var b strings.Builder
	if err := Catalog(&b); err != nil {
		t.Fatal(err)
	}
	for id, aboutAWS := range map[string]bool{MessageID("Idle"): true, StaticMessageID("Idle"): false, StaticMessageID("Busy"): false} {
		_, text, found := strings.Cut(b.String(), "-- "+id)
		text, _, _ = strings.Cut(text, "\n-- ")
		if !found || (awswords.AboutAWS(text) != "") != aboutAWS {
			t.Errorf("the catalog has this text for %s, want one that is about AWS = %t:%s", id, aboutAWS, text)
		}
	}
}
