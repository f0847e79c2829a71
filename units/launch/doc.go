// Package launch works out the settings with which a systemd unit starts etcd, without starting it.
//
// systemd has already parsed the unit and its drop-ins, including the units that podman generates
// from quadlets. [Read] takes that result, and follows the command as the real programs do:
//
//	systemd          reads the environment files, and replaces variables in the command
//	env, sh -c       change the variables, and run another command
//	docker, podman   pass some variables and directories to a container
//	etcd             reads its flags, its variables or its configuration file
//
// Each program has its own rules for quotes, comments and variables. TestUnitReader and
// TestSystemsUnitReader in package e2e compare this package with the real programs.
//
// # What is unknown
//
// Some values exist only when the unit starts, such as the output of $(hostname). Read does not
// guess them, and does not fail either. Only a [Setting] that depends on such a value has an error,
// with the file and the line. So an unusual form has no effect while no caller needs its value.
//
// Read does not look into other programs, such as Flatcar's wrapper or an operator's script. It
// reports the flags and variables that they get, see [Etcd].Wrapped.
package launch
