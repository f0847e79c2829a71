package issuer

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/tls/certs"
)

// This file keeps an ended CA ended when the node's files go back in time.

const copyVersion = 1

// savedCopy is the content of Config.CopyFile. It never has the key of a CA.
type savedCopy struct {
	Version int    `json:"version"`
	CAFile  string `json:"ca_file"`
	CAs     string `json:"cas"`
	// Pairs has the node's certificates with their keys, by path. With them, the member serves without the store.
	Pairs map[string]string `json:"pairs"`
}

// loadCopy returns zero if the file is missing, damaged, or of a later release. The next check then replaces it.
func loadCopy(path string) (c savedCopy) {
	if json.Unmarshal(readOrNil(path), &c) != nil || c.Version != copyVersion {
		return savedCopy{}
	}
	return c
}

// saveCopy saves the CAs that this node accepts, and its present certificates.
func (i *Issuer) saveCopy(cas []byte) error {
	if i.cfg.CopyFile == "" {
		return nil
	}
	c := savedCopy{Version: copyVersion, CAFile: i.cfg.CAFile, CAs: string(cas), Pairs: map[string]string{}}
	for _, t := range i.targets() {
		if pair := readOrNil(t.file); pair != nil {
			c.Pairs[t.file] = string(pair)
		}
	}
	data, err := json.Marshal(c)
	if err == nil {
		err = durable.Keep(i.cfg.CopyFile, append(data, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("save the accepted CAs in %s: %w", i.cfg.CopyFile, err)
	}
	return nil
}

// noteSave logs the first error of saveCopy. A full disk must not keep a node from its certificates.
func (i *Issuer) noteSave(err error) {
	if err != nil && !i.copyFails {
		i.cfg.Log.Warn("cannot save a copy of the certificates", "error", err)
	}
	i.copyFails = err != nil
}

// WithEndedCA returns the path of the node's CA file if it has a CA that the node has ended, or else "".
// copyFile is Config.CopyFile.
func WithEndedCA(copyFile string) string {
	if c := loadCopy(copyFile); c.hasEnded(certs.Parse(readOrNil(c.CAFile))) {
		return c.CAFile
	}
	return ""
}

// hasEnded reports whether the node has ended one of the CAs in its file.
func (c savedCopy) hasEnded(cas []*x509.Certificate) bool {
	others := slices.DeleteFunc(cas, inFile([]byte(c.CAs)))
	if len(others) == 0 {
		return false
	}
	// An earlier release replaces the CA without a new copy, and state_dir can go back in time, too.
	copyIsOlder := false
	for path, pair := range c.Pairs {
		saved, present := certs.Parse([]byte(pair)), certs.Parse(readOrNil(path))
		if slices.ContainsFunc(saved, func(link *x509.Certificate) bool { return isSignedByOneOf(link, others) }) {
			return true // this proof needs no clock
		}
		copyIsOlder = copyIsOlder || len(saved) > 0 && len(present) > 0 && present[0].NotBefore.After(saved[0].NotBefore)
	}
	return !copyIsOlder
}

// Repair puts the copy of this node's files back if they have a CA that has ended. It does not read the store.
func (i *Issuer) Repair() error {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.repair()
}

func (i *Issuer) repair() error {
	c, current := loadCopy(i.cfg.CopyFile), readOrNil(i.cfg.CAFile)
	if c.CAFile != i.cfg.CAFile || c.CAs == string(current) {
		return nil
	}
	// Without a rollback, a missing file is an operator's request to begin again with the store.
	isFromBeforeFirstIssue := len(current) == 0 && i.cfg.CheckStore() != nil
	if !isFromBeforeFirstIssue && !c.hasEnded(certs.Parse(current)) {
		return nil
	}
	for _, t := range i.targets() {
		if pair, saved := c.Pairs[t.file]; saved {
			if err := i.write(t.file, []byte(pair), 0o640); err != nil {
				return err
			}
		}
	}
	// The CA file is last, because the guard lets etcd start as soon as it is right.
	if err := i.write(c.CAFile, []byte(c.CAs), 0o644); err != nil {
		return err
	}
	i.cfg.Log.Warn("put the accepted CAs and the certificates back from the saved state", "file", c.CAFile)
	return nil
}

// lastAccepted returns the content of the CA file, or that of the copy if the file is lost.
func (i *Issuer) lastAccepted(current []byte) []byte {
	if len(current) > 0 {
		return current
	}
	return []byte(loadCopy(i.cfg.CopyFile).CAs)
}

// checkNewCAs keeps a store that has gone back from adding a CA. Only an operator may do that.
func (i *Issuer) checkNewCAs(ca *authority, accepted []byte) error {
	if added := slices.DeleteFunc(ca.trusted(ca.certs, accepted), inFile(accepted)); len(added) == 0 {
		return nil
	}
	return i.cfg.CheckStore()
}

func readOrNil(path string) []byte {
	data, err := smallfile.Read(path, smallfile.MaxText)
	if err != nil {
		return nil
	}
	return data
}
