package deployment

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model/shell"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// This file recognizes an older copy of a directory. A counter or a time could not, because an older copy
// can be updated, too. So the directory lists all states that it has had, and each machine names its own.

const (
	historyFile = "revisions"
	historyHead = "# quorumd init adds a line for each change. Commit it with the change. After a conflict in Git, keep the lines of both sides.\n"
	// stampFile is in secretsDir, and names the secrets at their last update.
	stampFile = "revision"
)

// revision is one state of a directory. Its id also depends on the previous one, so a state that returns gets a new id.
type revision struct {
	ID       string `json:"id"`
	Settings string `json:"settings"`
	// Secrets has a number of its own before the checksum, so the newest ones are also known after a merge.
	Secrets string `json:"secrets"`
}

// history has the newest revision at its end.
type history []revision

func shortSum(parts ...any) string {
	return fmt.Sprintf("%.6x", sha256.Sum256(fmt.Appendf(nil, "%q", parts)))
}

// readHistory returns nil for the directory of an earlier release.
func readHistory(dir string) (h history, err error) {
	file := filepath.Join(dir, historyFile)
	text, err := smallfile.Read(file, smallfile.MaxText)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	revisionLine := regexp.MustCompile(`^(\d+-[0-9a-f]+)\s+([0-9a-f]+)\s+(\d+-[0-9a-f]+)$`)
	for i, line := range strings.Split(smallfile.Text(text), "\n") {
		line = strings.TrimSpace(line)
		if parts := revisionLine.FindStringSubmatch(line); parts != nil {
			h = append(h, revision{parts[1], parts[2], parts[3]})
		} else if line != "" && line[0] != '#' {
			return nil, mistake("%s:%d: invalid line: after a conflict in Git, keep the lines of both sides, and remove the marks between them", file, i+1)
		}
	}
	return h, nil
}

func (h history) last() revision {
	if len(h) == 0 {
		return revision{}
	}
	return h[len(h)-1]
}

func numberOf(id string) (n int) {
	_, _ = fmt.Sscanf(id, "%d-", &n) // an empty id has the number 0
	return n
}

func (h history) newestSecrets() (newest string) {
	for _, r := range h {
		if numberOf(r.Secrets) >= numberOf(newest) {
			newest = r.Secrets
		}
	}
	return newest
}

// with adds a revision if a checksum has changed. Two copies get the same one for the same change.
func (h history) with(settings, secretsSum string) history {
	last, secrets := h.last(), h.newestSecrets()
	if !strings.HasSuffix(secrets, "-"+secretsSum) {
		secrets = fmt.Sprintf("%d-%s", numberOf(secrets)+1, secretsSum)
	}
	if last.Settings == settings && last.Secrets == secrets {
		return h
	}
	return append(slices.Clone(h), last.next(settings, secrets))
}

func (r revision) next(settings, secrets string) revision {
	return revision{fmt.Sprintf("%d-%s", numberOf(r.ID)+1, shortSum(r.ID, settings, secrets)), settings, secrets}
}

func (h history) ids() (ids []string) {
	for _, r := range h {
		ids = append(ids, r.ID)
	}
	return ids
}

// files returns the stamp last, because [history.checkSecrets] accepts an update that was cut off between the two.
func (h history) files() []cloudconfig.File {
	text := []byte(historyHead)
	for _, r := range h {
		text = fmt.Appendf(text, "%s %s %s\n", r.ID, r.Settings, r.Secrets)
	}
	return []cloudconfig.File{{Name: historyFile, Mode: 0o644, Content: text},
		{Name: inSecrets("", stampFile), Mode: 0o644, Content: []byte(h.last().Secrets + "\n")}}
}

// checkSecrets refuses secrets that are incomplete, or older than the settings from Git. It accepts an edit of the newest ones.
func (h history) checkSecrets(dir, sum string) error {
	text, _ := smallfile.Read(inSecrets(dir, stampFile), smallfile.MaxText) // an incomplete copy can lack it
	stamp, newest := strings.TrimSpace(string(smallfile.UTF8(text))), h.newestSecrets()
	isKnown := slices.ContainsFunc(h, func(r revision) bool { return r.Secrets == stamp })
	if len(h) == 0 || strings.HasSuffix(newest, "-"+sum) || stamp == newest || stamp != "" && !isKnown {
		return nil
	}
	return mistake("%s is older than the settings, or incomplete: get the whole copy that belongs to the revision %s; to use this one anyway, run: echo %s >%s",
		inSecrets(dir), h.last().ID, newest, shell.Quote(inSecrets(dir, stampFile)))
}
