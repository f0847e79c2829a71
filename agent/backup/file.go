package backup

import (
	"context"
	"io"
	"strings"
)

// SplitName splits the name or the URL of a snapshot, or of one of its files, into the store's URL and
// the snapshot's name. The URL is empty if text is only a name. ok is false for any other text.
func SplitName(text string) (storeURL, name string, ok bool) {
	for _, suffix := range append([]string{manifestSuffix}, dataSuffixes...) {
		if rest, found := strings.CutSuffix(text, suffix); found {
			text = rest
			break
		}
	}
	words := strings.Split(text, "/")
	first := max(0, len(words)-3) // a name consists of a directory, the cluster and the file
	storeURL, name = strings.Join(words[:first], "/"), strings.Join(words[first:], "/")
	if !namePattern.MatchString(name) || first > 0 && !strings.Contains(storeURL, "://") {
		return "", "", false
	}
	return storeURL, name, true
}

// OpenFile opens any file below the store's URL, for example a snapshot that another program has
// uploaded. If the file does not exist, OpenFile or the first Read returns fs.ErrNotExist.
func (s *Store) OpenFile(ctx context.Context, name string) (io.ReadCloser, error) {
	return s.files.open(ctx, name)
}
