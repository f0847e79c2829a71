package backupkey

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// Ring has the keys of one process. A nil Ring has none. Its methods are safe for concurrent use.
type Ring struct {
	// Source has the nodes' keys. If it is nil, new backups are not encrypted.
	Source Source
	// Others are further public keys for which new backups are encrypted.
	Others []string
	// Given are further private keys, which only decrypt.
	Given Keys
	// Hold returns an error while no new backup may be written, with or without a Source. It can be nil.
	Hold func() error

	reading sync.Mutex // held while Source is read
	mu      sync.Mutex // guards last
	last    reading
}

// reading is the result of the last attempt to read a source.
type reading struct {
	at  time.Time
	err error
	// text and keys are from the last success.
	text string
	keys Keys
}

// Freshness is the age at which a caller wants the source to be read again. Each read of an SSM parameter is a request
// to AWS. A [File] is read for each call.
type Freshness time.Duration

// The usual values.
const (
	Now    Freshness = 0
	Recent           = Freshness(time.Minute)
	Cached           = Freshness(24 * time.Hour)
)

const (
	// readTimeout leaves an upload enough time to continue with the keys of the last read.
	readTimeout = 10 * time.Second
	// retryAfter is the pause after a failure while the ring has no key at all.
	retryAfter = Freshness(5 * time.Second)
)

// Encrypts reports whether new backups must be encrypted.
func (r *Ring) Encrypts() bool { return r != nil && r.Source != nil || r.held() != nil }

func (r *Ring) held() error {
	if r == nil || r.Hold == nil {
		return nil
	}
	return r.Hold()
}

func (r *Ring) lastReading() reading {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

func (l reading) isFresh(f Freshness) bool {
	if l.text == "" {
		f = min(f, retryAfter)
	} else if l.err != nil {
		f = min(f, Recent)
	}
	return time.Since(l.at) < time.Duration(f)
}

func (r *Ring) read(ctx context.Context, f Freshness) reading {
	if _, isFile := r.Source.(File); isFile {
		f = Now
	}
	if l := r.lastReading(); l.isFresh(f) {
		return l
	}
	r.reading.Lock()
	defer r.reading.Unlock()
	l := r.lastReading()
	if l.isFresh(f) { // another goroutine has just read it
		return l
	}
	limited, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	text, err := read(limited, r.Source)
	if err == nil && text != l.text {
		var keys Keys
		if keys, err = Parse(text, r.Source.String()); err == nil {
			l.text, l.keys = text, keys
		}
	}
	if l.at, l.err = time.Now(), err; ctx.Err() == nil { // the end of one caller says nothing about the source
		r.mu.Lock()
		defer r.mu.Unlock()
		r.last = l
	}
	return l
}

// Own returns the public halves of the keys in the source, or why it cannot be read.
func (r *Ring) Own(ctx context.Context, f Freshness) ([]string, error) {
	if r == nil || r.Source == nil {
		return nil, nil
	}
	l := r.read(ctx, f)
	if l.err != nil {
		return nil, l.err
	}
	return l.keys.Public(), nil
}

// Recipients returns the public keys for a new backup, that of the nodes first. It returns none, and no error, only if
// encryption is off. While the source does not respond, the keys of the last read count. If it has lost its keys,
// Recipients fails, because no node could read the new backup.
func (r *Ring) Recipients(ctx context.Context, f Freshness) ([]string, error) {
	if err := r.held(); err != nil {
		return nil, fmt.Errorf("cannot encrypt: %w", err)
	}
	if r == nil || r.Source == nil {
		return nil, nil
	}
	l := r.read(ctx, f)
	if usable := l.err == nil || l.text != "" && errors.As(l.err, new(unreadError)); !usable {
		return nil, fmt.Errorf("cannot encrypt: %w", l.err)
	}
	return r.recipientsOf(l.keys), nil
}

// RecipientsOfLastData is like Recipients, but neither waits nor fails if the ring has ever had a key. The data is
// about to end, and an operator can have a copy of that key.
func (r *Ring) RecipientsOfLastData(ctx context.Context) ([]string, error) {
	if r.Encrypts() && r.held() == nil {
		if l := r.lastReading(); l.text != "" {
			return r.recipientsOf(l.keys), nil
		}
	}
	return r.Recipients(ctx, Now)
}

func (r *Ring) recipientsOf(k Keys) []string {
	others := slices.DeleteFunc(slices.Sorted(slices.Values(r.Others)), func(key string) bool { return key == k.public[0] })
	return append([]string{k.public[0]}, others...)
}

// For returns the keys that decrypt a file with these recipients, or a [MissingError]. If the recipients are
// unknown, it returns all keys.
func (r *Ring) For(ctx context.Context, recipients []string) (Keys, error) {
	if r == nil {
		r = new(Ring)
	}
	l := r.lastReading()
	found := r.Given.with(l.keys).matching(recipients)
	if r.Source != nil && (len(found.public) == 0 || len(recipients) == 0) {
		l = r.read(ctx, retryAfter)
		found = r.Given.with(l.keys).matching(recipients)
	}
	if len(found.public) > 0 {
		return found, nil
	}
	missing := MissingError{Needs: recipients}
	for _, key := range r.Given.with(l.keys).inComments {
		if slices.Contains(recipients, key.public) {
			missing.has = []string{key.where.Error()}
			return Keys{}, missing
		}
	}
	if len(r.Given.public) > 0 {
		missing.has = append(missing.has, "--backup-key has only "+r.Given.String())
	}
	if l.err != nil {
		missing.has = append(missing.has, l.err.Error())
	} else if r.Source != nil {
		missing.has = append(missing.has, fmt.Sprintf("%s has only %s", r.Source, l.keys))
	}
	return Keys{}, missing
}
