package etcd

import "regexp"

var memberKeyPattern = regexp.MustCompile(`^/quorumd/[^/]+/(join|members|lock/[^/]+/defrag)/`)

// IsMemberKey reports whether a key is about one present member. It has no meaning in a new cluster, whose members are all new.
func IsMemberKey(key []byte) bool { return IsOwnKey(key) && memberKeyPattern.Match(key) }
