package model

// Result is what an action returns. The results that later decisions use have their own types:
// [LogEnd], [FoundBackup] and [Successor]. All others are a [Note].
type Result interface {
	// Text returns the result for the status and the log.
	Text() string
}

// Note is a result that is only text, for example the path of an archive.
type Note string

// Text implements [Result].
func (n Note) Text() string { return string(n) }

// Text implements [Result].
func (e LogEnd) Text() string { return e.String() }

// Text implements [Result].
func (s Successor) Text() string { return s.String() }
