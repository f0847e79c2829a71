// Package fakesystemd emulates a machine's systemd, for tests and for a demo that runs a complete
// fleet on one laptop.
//
// A [Host] is one machine. It runs a few units as real processes. On its own unix socket, it serves
// the part of org.freedesktop.systemd1 that quorumd uses. The processes get this socket in
// DBUS_SYSTEM_BUS_ADDRESS, so they use it as their system bus, and the agent's D-Bus code runs
// unchanged. No root rights are needed. If the test or the demo is killed, the kernel also kills
// the main process of each unit.
//
// The emulated systemd behaves like the real systemd in these points, because quorumd relies on
// them:
//
//   - A Type=notify unit stays "activating" after a start, with the job in progress, until the
//     process sends READY=1. A stop or restart replaces the job.
//   - If a ConditionPathExists= is false, the start job is "done" and the unit stays inactive. Only
//     ConditionResult shows that a condition was false.
//   - If ExecCondition= exits with code 1 to 254, the unit also stays inactive. Its result is
//     "exec-condition", and Restart= has no effect.
//   - ExecStop= is skipped while a unit is activating. ExecStopPost= always runs. A process outside
//     the unit's process group, for example a container, keeps running after the unit has stopped.
//   - Drop-ins take effect at the next Reload (daemon-reload).
//   - systemd sends signals only after a client has called Subscribe, and only to clients with a
//     matching rule. Clients must have the same uid as the Host.
//   - A service has a clean environment and its own process group. With Unit.Restart, systemd
//     restarts the service when it has ended without a stop job.
//
// A Host also emulates the part of logind that a reboot needs: sessions, inhibitors and Reboot.
// Reboot does not turn off the machine, but closes the channel of [Host.RebootRequested]. After a
// call of [Host.SetUpdate], the Host emulates Flatcar's com.coreos.update1.
//
// A Host does not emulate unit files, dependencies, cgroups, start rate limits or watchdogs. Tests
// declare units in Go, and process groups replace cgroups. The files manager.go and others.go
// contain all supported D-Bus methods.
//
// # Goroutines
//
// Each unit has one goroutine that owns its process and state. Other goroutines send requests to
// it. Each D-Bus connection has a reader and a writer. Close ends all goroutines and waits for
// them.
package fakesystemd
