package model

import "fmt"

// Megabytes returns a number of bytes in the form that all commands and messages use.
func Megabytes(bytes int64) string { return fmt.Sprintf("%.1f MB", float64(bytes)/1e6) }
