package fakeaws

import (
	"encoding/base64"
	"net/http"
	"strconv"
	"strings"
)

// page returns the page of a list that starts at the given NextToken. It also returns the token of
// the next page.
func page[T any](items []T, token string, size int) (part []T, nextToken string, err error) {
	from := 0
	if token != "" {
		raw, err := base64.RawURLEncoding.DecodeString(token)
		offset, ok := strings.CutPrefix(string(raw), "from:")
		if err == nil && ok {
			from, err = strconv.Atoi(offset)
		}
		if err != nil || !ok || from < 0 {
			return nil, "", &Error{http.StatusBadRequest, "InvalidNextToken", "The token '" + token + "' is invalid."}
		}
	}
	from = min(from, len(items))
	to := min(from+size, len(items))
	if to < len(items) {
		nextToken = base64.RawURLEncoding.EncodeToString([]byte("from:" + strconv.Itoa(to)))
	}
	return items[from:to], nextToken, nil
}

// matchesPattern reports whether s matches a filter's pattern. * matches any text, and ? matches
// one character.
func matchesPattern(pattern, s string) bool {
	if pattern == "" {
		return s == ""
	}
	switch pattern[0] {
	case '*':
		return matchesPattern(pattern[1:], s) || s != "" && matchesPattern(pattern, s[1:])
	case '?':
		return s != "" && matchesPattern(pattern[1:], s[1:])
	}
	return s != "" && s[0] == pattern[0] && matchesPattern(pattern[1:], s[1:])
}

func matchesAnyPattern(patterns []string, s string) bool {
	for _, p := range patterns {
		if matchesPattern(p, s) {
			return true
		}
	}
	return false
}
