package rollback

import (
	"crypto/sha256"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/quorumd/quorumd/agent/host/smallfile"
)

// This file reads the files, and decides which of them have gone back.

// content describes a file. It is zero if the file does not exist.
type content struct {
	SHA256 string `json:"sha256,omitempty"`
	// CAs has the checksum of each certificate in one of State.CAFiles.
	CAs []string `json:"cas,omitempty"`
}

// generated are the drop-ins that the agent writes. No operator could bring their newest content back.
var generated = []string{"14-quorumd-carried.conf", "15-quorumd-settings.conf", "85-quorumd-volume.conf", "90-quorumd.conf"}

// paths returns the files that exist now, and those that the state knows.
func (s State) paths() []string {
	all := slices.AppendSeq(slices.AppendSeq(s.existing(), maps.Keys(s.Newest)), maps.Keys(s.Old))
	return distinct(all)
}

func (s State) existing() (all []string) {
	for _, pattern := range s.Patterns {
		matches, _ := filepath.Glob(pattern) // an invalid pattern matches no file
		all = append(all, matches...)
	}
	return slices.DeleteFunc(all, func(path string) bool { return slices.Contains(generated, filepath.Base(path)) })
}

// last returns what a file had when the state was saved.
func (s State) last(path string) content {
	if s.IsOutdated(path) {
		return s.Old[path]
	}
	return s.Newest[path]
}

// readFile takes a file that cannot be read for unchanged.
func (s State) readFile(path string) content {
	data, err := smallfile.Read(path, smallfile.MaxText)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return content{}
	case err != nil:
		return s.last(path)
	}
	c := content{SHA256: checksum(data)}
	if slices.Contains(s.CAFiles, path) {
		for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
			c.CAs = append(c.CAs, checksum(block.Bytes))
		}
	}
	return c
}

// compared returns s with the files that are outdated now.
func (s State) compared(stamp State) State {
	wentBack := stamp.Generation < s.Generation
	if !wentBack && len(s.Old) == 0 {
		return s
	}
	old := map[string]content{}
	for _, path := range s.paths() {
		now := s.readFile(path)
		if now.SHA256 == s.Newest[path].SHA256 {
			continue
		}
		isStillOld := now.SHA256 == s.last(path).SHA256
		// An operator can have edited the file between the rollback and the agent's start.
		isFromBefore := now.SHA256 == stamp.last(path).SHA256 || !s.precedes(path)
		if isStillOld || wentBack && isFromBefore {
			old[path] = now
		}
	}
	s.Old = old
	return s
}

// precedes reports whether a file was written after the state was saved.
func (s State) precedes(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.ModTime().After(s.Saved)
}

// readNewest returns the present content of each file, but the saved content of an outdated one.
func (s State) readNewest() map[string]content {
	all := map[string]content{}
	for _, path := range s.existing() {
		all[path] = s.readFile(path)
	}
	for path := range s.Old {
		all[path] = s.Newest[path]
	}
	maps.DeleteFunc(all, func(_ string, c content) bool { return c.SHA256 == "" })
	return all
}

func checksum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// distinct returns the sorted texts that are not empty.
func distinct(lists ...[]string) []string {
	all := slices.DeleteFunc(slices.Concat(lists...), func(text string) bool { return text == "" })
	slices.Sort(all)
	return slices.Compact(all)
}
