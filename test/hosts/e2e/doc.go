// Package e2e tests the real agent, the released units and real etcd on real systemd hosts (package
// systemdlab). An emulated Auto Scaling group (package fakeaws) launches and terminates the hosts.
//
//	sudo make e2e
//
// A new host gets its user-data from `quorumd cloud-config --format cloud-init`, as on EC2. It then
// downloads and checks the binaries, and starts the agent. Only the address of AWS, the instance id
// in the firmware data and the boot id come from the lab.
//
// A [Fleet] is one group with its etcd cluster. An application writes to etcd all the time
// ([fleetcheck.Writer]). [Fleet.Settle] waits until all instances are healthy members, and checks that
// every acknowledged write still exists.
//
// Several tests run at the same time if enough processors are free (package freecpu). Each fleet has
// a separate network. make check runs all tests, and test/tools/ci/plan.go lists those of the gate.
//
// # Journeys
//
// The gate has one journey for each way to deploy in the README. Each runs the released agent with the settings
// that its command writes, and ends with what a client reads. The one on AWS leaves etcd.volume to TestVolumes,
// because it tests the backups.
//
//	TestJourneyOnAWS        quorumd init: a replacement, updates, a stuck etcd, a lost majority, and the
//	                        loss of all machines with writes that only the log has
//	TestJourneyOnMachines   quorumd init --nodes: an undo, a change, a new CA, and the restore of a moment
//	TestJourneyWithKubeadm  quorumd setup-kubeadm: an undo, a defragmentation, planned restarts, and a restore
//
// # Other tests
//
// These tests need real machines, because they need systemd, reboots, full disks, or links that
// fail in only one direction. Package faults tests all other faults with processes instead of
// machines, which takes half the time.
//
//	TestFleet      the default settings; a warm pool; a reboot by hand; a machine that stops while
//	               its node leaves the cluster
//	TestReboots    scripts in an /etc with noexec; a machine that a FleetLock client reboots; links
//	               that are cut before and after the reboot of the node that holds the lock
//	TestRebootWaitsForDpkg
//	               a package that requests a reboot before its installation has ended
//	TestRefusals   a reboot loop of a FleetLock client, and a downgrade of etcd, each with its advice
//	TestNeighbors  automatic reboots of apt and dnf, and a client without a login, each with its advice
//	TestCuts       a leader without links; a leader that receives nothing from one member; a
//	               leader whose disk stalls; a minority without links; a paused majority
//	TestDisks      full disks and a read-only /etc/systemd/system while the initial cluster forms;
//	               a full disk of a running member
//	TestTroubles   disks that are slow, hung, read-only or full; a taken port, wrong permissions, closed
//	               ports, a changed setting and a missing user: all nodes name the cause
//	TestTakeOverWithTLS, TestHandOver, TestHandOverClosed
//	               docs/take-over.md in 25 commands; refusals, an interruption and the first fallback
//	TestEtcdBelowScript
//	               a frozen etcd that is not the main process of its unit
//	TestDefrag     a defragmentation in the agent's sandbox and for etcd's user; next to a unit that
//	               needs etcd; on a disk without room
//	TestLogLeavesReserve, TestSnapshotsLeaveReserve
//	               backups on etcd's disk that need more space than it has
//	TestGuard      a start of etcd without the agent: after a reboot, on a wiped disk, on a copied
//	               disk
//	TestLateBindMount
//	               a data directory that a script mounts late, above no data or above a copy
//	TestVolumes    etcd.volume: the only two machines with the newest writes lose their power
//	TestVolumesOverTime
//	               a replacement; a boot without the agent, and one without the volume; the loss of all machines
//	TestVolumesWithKills
//	               both losses, with each agent killed at each step
//	TestVolumeStaysInUse, TestVolumeNotBlank
//	               volumes that EC2 does not release, and one with foreign content
//	TestWrongEtcd  units that keep quorumd's settings from etcd
//	TestUnitReader generated units and environment files, read by quorumd and run by systemd
//	TestEtcdSettings
//	               a missing user; a new quota; a value with which etcd does not start
//	TestBadChange  settings with which etcd refuses its clients, its peers or all writes; Ctrl-C; the first
//	               change after an upgrade; new asset tags
//	TestProxyForAllUnits
//	               a proxy in systemd's environment, and in etcd's own unit
//	TestIssued     certificates that the agents issue, in the agent's sandbox and for etcd's user;
//	               hosts with only IPv6 addresses
//	TestAccess     each cell of the table in docs/security.md, against a cluster of quorumd init --nodes,
//	               without and with etcd's authentication; each refusal has a control
//	TestRestore    a cluster that has lost its quorum, and the steps of docs/restore.md to restore
//	               a snapshot
//	TestRestoreAfterShrink
//	               quorumd restore on a node that has missed a removal, and reaches no voter
//	TestLearnerOfFailedJoin
//	               a learner that kubeadm has left behind, and the advice that removes it
//	TestLostState  a state_dir that is deleted while the agent runs
//	TestRestoreWithoutAgent
//	               quorumd restore on machines outside AWS, with a unit like Debian's
//
// The tests TestCA... replace the CA of a cluster of quorumd init --nodes beside the manual's path: after a skipped
// step, with two voters, with an application that reads its files once, back again, and with a machine that was
// off. They judge by the certificates that connect. TestStaticCARandom (make package-check) takes the steps in
// random orders. TestJoinWithExpiredCertificates restores a backup after the agents' certificates have expired.
//
// The tests TestRollback... boot machines with an earlier /etc: from before a new CA, from an earlier release without
// encrypted backups, and with an older etcd.
//
// These tests run each command that quorumd status can advise, as it is printed and on the node that it
// names. TestRefusals and TestWrongEtcd also do that. Package advicecoverage fails if a command has no test.
//
//	TestAdviceOnStatic
//	               an etcd that hangs, fails, is full or has wrong data; a wrong peer URL; a failing
//	               script; paused reboots; two machines with empty disks, and the restore
//	TestAdviceForLostMachines
//	               a lost majority; a machine and an agent that do not respond; a suspended launch.
//	               It needs the AWS CLI.
//	TestAdviceForKeptInstances
//	               a majority that hangs in a group that launches first. It needs the AWS CLI.
//	TestAdviceForOneNode
//	               an unreadable backup store; both alarms of etcd; a wrong tag; a lost cluster
//	TestAdoptedAdvice
//	               the advice of quorumd doctor and of warnings for adopted members
//
// The tests with the build tag systems (make systems-check) boot hosts that resemble the supported
// operating systems, see package distros.
//
//	TestSystems    the user data of quorumd init on Flatcar and Fedora CoreOS: a defragmentation, a
//	               replacement, a reboot, a lost majority, and the loss of all nodes
//	TestSystemsMachines
//	               the manual's commands for init --nodes, the script's refusals, and an S3 server
//	               with a private CA; the test's own server stands in for GitHub
//	TestSystemsChange
//	               etcd from 3.5 to 3.7, a new setting and a new CA; a power cut after each bad change
//	TestSystemsCA  a stolen CA is replaced, and then one whose key is lost
//	TestSystemsFallback
//	               an image that does not exist; no way back to 3.5 after 3.6 has changed the data
//	TestSystemsRegistry, TestSystemsFirstImage
//	               a registry that fails while a node joins, and for the first node
//	TestSystemsFrozen
//	               a paused container of Docker
//	TestSystemsHandOver
//	               an adopted member in Flatcar's unit, and in the quadlet: its fallback, and TLS
//	TestSystemsTrial, TestSystemsTrialOnCoreOS, TestSystemsTrialFails
//	               the program of make aws-trial, without and with faults
//	TestSystemsVolumes
//	               etcd.volume below podman
//	TestSystemsUnitReader
//	               generated units give a program what package launch predicts; TestUnitReader does
//	               the same with an older systemd, dash and bash
//	TestSystemsCloudInit
//	               one node with certificates.dir below /etc/etcd, and its reboot; multipart user data
//	TestSystemsOwnPart, TestSystemsGuest
//	               the examples of docs/install.md: a proxy, a volume, and quorumd in an operator's Ignition file
//
// TestClients (make clients) also has this tag. It runs real clients of etcd, see package clients.
// TestClientsPatroniRestore follows the steps of docs/clients.md for a restore under two nodes of Patroni.
//
// TestSoak (make soak) has the tag systems, too. Two real Prometheus servers watch a cluster through 40 minutes of
// events. Package soakjudge judges their pages, the output of quorumd events, and the journals.
//
// The tests with the build tag packages (make package-check) install the agent without user-data.
// They read their commands from the manual. TestStatic follows docs/take-over.md with Debian's unit for
// etcd, and without the emulated AWS. In TestStaticOwnURLs, TestStaticListedURLs and TestStaticSRV,
// nodes with host names, two networks, NAT, TLS and SRV records lose their data. TestStaticUninstall
// checks that etcd still serves when the certificates of the removed agents would have expired.
// TestStaticNeedrestart runs Debian's needrestart after each kind of installation. TestStaticDiskSwap
// replaces the disk of a node whose data has gone wrong twice. TestStaticMachineTroubles, TestStaticWrongClock and
// TestStaticNetworkTroubles check that the status names everyday troubles, and TestStaticPlannedWork that it
// takes no planned work for one. TestKubeadmAccess (make kubeadm-check) is like TestAccess, next to kubeadm.
//
// When a test fails, the journals of all hosts and the group's event log are in .cache/e2e/<test>.
package e2e
