//go:build faults && linux

package faults

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// restoreAsPrinted asks for the latest data while clients write, and follows each kind of advice.
func restoreAsPrinted(w *world) error {
	w.awaitStoredLog()
	must(w.awaitWrites(w.writer.Acked() + 20))
	h := w.threeHosts()[0]
	out, _ := w.restore(h, "--latest")
	printedWords(out, `is healthy(?s:.*)run this instead: quorumd restore (.* --others-stopped)`)
	out = get(w.restore(h, "--latest", "--dry-run"))
	printedWords(out, `restore that data instead: quorumd restore (/\S+ --others-stopped)`)
	w.restoreAfterStop(printedWords(out, `run here: quorumd restore (.*)`), false)

	// The sizes stay the same, so that no agent notices the damage.
	w.awaitStoredLog()
	must(w.awaitWrites(w.writer.Acked() + 20))
	w.awaitStoredLog()
	for _, segment := range get(filepath.Glob(w.storePath(fmt.Sprintf("log/%s/*/*/*/*.zst", w.clusterID())))) {
		must(os.WriteFile(segment, make([]byte, get(os.Stat(segment)).Size()), 0o600))
	}
	out, err := w.restore(w.threeHosts()[0], "--latest")
	if exitCode(err) != 1 || strings.Contains(out, "stopping") {
		return fmt.Errorf("a gap must be refused before anything stops, got %v:\n%s", err, out)
	}
	printedWords(out, `not all of it can be used(?s:.*)can restore revision \d+.* on each (?:other )?node, and then run: quorumd restore (.* --others-stopped)`)
	saved := w.writtenKeys()
	w.restoreAfterStop(printedWords(out, `restore that data instead: quorumd restore (.*)`), true)
	return w.hasKeys(saved)
}

// printedWords returns the words of the only group in a pattern, which the output must match.
func printedWords(out, pattern string) []string {
	found := regexp.MustCompile(pattern).FindStringSubmatch(out)
	if found == nil {
		must(fmt.Errorf("the output does not match %q:\n%s", pattern, out))
	}
	return strings.Fields(found[1])
}

// restoreAfterStop takes the steps of the manual on the first host. Clients write until the quorum ends.
func (w *world) restoreAfterStop(args []string, stopsHere bool) {
	nodes := w.threeHosts()
	var environs [3][]byte
	for i := len(nodes) - 1; i >= 0; i-- {
		if environs[i] = get(w.agentEnviron(nodes[i])); i > 0 || stopsHere {
			get(w.restoreWith(environs[i], nodes[i], "--stop"))
		}
	}
	w.writer.Stop()
	w.AllowNewCluster()
	get(w.restoreWith(environs[0], nodes[0], args...))
	for i := 1; i < len(nodes); i++ {
		get(w.restoreWith(environs[i], nodes[i], "--join"))
	}
	w.startWriter()
	get(w.Settle(w.ctx))
}
