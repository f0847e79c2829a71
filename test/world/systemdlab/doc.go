// Package systemdlab boots real systemd hosts on one machine, for tests that need the real D-Bus,
// journald, logind and reboots. A lab needs root.
//
// A [Host] is a systemd-nspawn container, which boots within seconds. All hosts share a small
// Debian root file system (.cache/lab/base), which prepare.sh creates once. Each host saves its
// changes in its own directory. The hosts also share the machine's kernel and clock. A [Lab]
// connects its hosts with a bridge in a network namespace of its own, so it does not change the
// machine's network.
//
//	machine's own namespace         the process of the test
//	qlab-3f2a-lab                   bridge, 10.77.0.1: Lab.Dial connects from here
//	├─ qlab-3f2a-aws                10.77.0.2: the emulated AWS, which uses Lab.Listen
//	├─ qlab-3f2a-h1                 10.77.0.11, and 169.254.169.254 on lo
//	└─ qlab-3f2a-h2                 10.77.0.12, and 169.254.169.254 on lo
//
// With [Options.Full], the hosts share a larger root file system, and can run containers.
//
// Servers for the hosts, such as the emulated AWS, run in the process of the test. Only their
// sockets are in the lab (see [Lab.Listen]).
//
// [Lab.Close] removes the lab from the machine. If the test crashes, a watcher process removes the
// lab (see [Main]). The cleanup finds everything by the lab's id, for example qlab-3f2a, because
// all names begin with it.
package systemdlab
