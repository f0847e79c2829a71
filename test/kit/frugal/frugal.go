// Package frugal saves processor time in the Go programs that a test starts. With one thread and more memory,
// a fleet needs a quarter less of it, and a short command of quorumd a third less. Benchmarks must not use it.
package frugal

// Env returns the variables for Go's runtime, followed by others.
func Env(others ...string) []string {
	return append([]string{"GOMAXPROCS=1", "GOGC=400"}, others...)
}
