// Package paths prepares the paths in printed commands.
package paths

import "path/filepath"

// Whole returns a path that means the same file in each directory, because an operator can paste a command anywhere.
// An empty path stays empty.
func Whole(path string) string {
	if whole, err := filepath.Abs(path); err == nil && path != "" {
		return whole
	}
	return path
}
