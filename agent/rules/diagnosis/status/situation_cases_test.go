package status_test

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

// situationCases has a case for each row of the table in situations.go, in the same order.
var situationCases = map[string]struct {
	first, second string // patterns for the two lines
	arrange       func(*rulestest.Scene)
}{
	"OnlyCopy": {"^at-risk.*data would end with i-1: backup.url is not set$", "capacity above 0.*'quorumd accept-loss' on i-1", func(s *rulestest.Scene) {
		s.View = rulestest.TerminatingNode()
		s.View.Group.Value.Desired, s.View.Members.Value.Members = 0, s.View.Members.Value.Members[:1]
		s.State.ZeroSince = s.View.Now.Add(-time.Hour)
	}},

	"ConfigOutdated": {"^ok.*etcd.data_dir on this node no longer fits etcd's manifest, which gives /new instead of /old$", ": quorumd setup-kubeadm$", func(s *rulestest.Scene) {
		s.Config, s.View = rulestest.OwnerConfig(), rulestest.WithOwner(moveData)
	}},

	"DataWentBack": {`^degraded: 3 of 3 .*, but the data went back: .*\(revision 80\)$`, "accept-loss.* on i-1: quorumd restore --others-stopped snapshots/1/80$", func(s *rulestest.Scene) {
		s.View.Breaks = []model.Break{lostData(s.View, "snapshots/1/80")}
	}},

	"UnlistedVoter": {"^at-risk.*the voter c is not on the list; c does not respond$", "Otherwise run on a: quorumd remove c$", func(s *rulestest.Scene) {
		s.Config, s.View = rulestest.StaticConfig(), rulestest.WithoutC()
		rulestest.SwitchOff(&s.View, "c", 3)
	}},

	"PeerURLWrong": {"^degraded.*peer URL https://3:2380 of i-3 does not lead", "etcdctl member update 3", func(s *rulestest.Scene) {
		rulestest.ChangePeer(&s.View, "i-3", func(o *model.Peer) {
			o.WrongPeerURL = model.WrongPeerURL{Listed: "https://3:2380", Correct: "https://33:2380"}
		})
		s.Lasts(time.Minute)
	}},
	"VotersDisconnected": {"^at-risk.*i-2 and i-3", "^The cause is unknown", func(s *rulestest.Scene) { rulestest.CutOthers(&s.View); s.Lasts(time.Minute) }},
	"LinkAlsoFails": {"^at-risk.*2 voters are missing; .*i-2 and i-3", "^Wait, because the group launches", func(s *rulestest.Scene) {
		s.View.Group.Value.Desired = 5
		rulestest.CutOthers(&s.View)
		s.Lasts(time.Minute)
	}},
	"DiskReadOnly": {`^at-risk.*: the disk of i-3 is read-only$`, `repair its file system`, func(s *rulestest.Scene) { thirdFails(s, model.ExitReadOnly) }},
	"DiskErrors": {`^ok.*but the disk of i-3 fails with I/O errors$`, `repair or replace its disk`, func(s *rulestest.Scene) {
		s.ThirdHas(func(v *model.Vitals) { v.Disk.Write = model.WriteIOError })
	}},
	"DiskOutOfInodes": {`^ok.*the disk of i-3 has no free inodes`, `^Delete other files`, func(s *rulestest.Scene) {
		s.ThirdHas(func(v *model.Vitals) { v.Disk.Inodes = model.Measured(model.Room{Total: 1000}) })
	}},
	"DiskFull": {`^at-risk.*: the disk of i-3 is full$`, `^Free space on etcd's disk on i-3`, func(s *rulestest.Scene) { thirdFails(s, model.ExitNoSpace) }},
	"DiskHangs": {`^at-risk: 2 of 3 .*: the disk of i-3 hangs`, `explain DiskFailing`, func(s *rulestest.Scene) {
		s.ThirdHas(func(v *model.Vitals) { v.Sync.HungFor = time.Minute })
	}},
	"ConfigNotRead": {`^at-risk.*has not read the changed quorumd.yaml$`, `Run on i-3: systemctl restart quorumd`, func(s *rulestest.Scene) {
		thirdFails(s, model.ExitSetting)
		rulestest.ChangePeer(&s.View, "i-3", func(o *model.Peer) { o.NewConfig = true })
	}},
	"OutOfMemory": {`^at-risk.*: etcd on i-3 runs out of memory at its limit of 50.0 MB`, `^Raise MemoryMax=`, func(s *rulestest.Scene) {
		s.ThirdHas(func(v *model.Vitals) { v.Exits.Last.Cause, v.Process.MemoryLimit = model.ExitOutOfMemory, 50e6 })
		thirdCrashes(s)
	}},
	"FailsWithChange": {`^at-risk.*has never served with etcd 3.7.3; the agent does not start it as before, because it has no copy`, "^If that change is the cause", func(s *rulestest.Scene) {
		s.View.Unit.Value = model.Unit{Load: "loaded", Active: "activating", Sub: "auto-restart", Failure: "exit status 2"}
		s.View.Change = model.Observed(model.Change{Unproven: []string{"etcd 3.7.3"}, NoFallback: "it has no copy"}, s.View.Now)
		rulestest.FailProbe(&s.View, 1)
	}},
	"FilesDamaged":    {`^at-risk.*its files are damaged$`, `Run on i-3: quorumd rejoin`, func(s *rulestest.Scene) { thirdFails(s, model.ExitDamagedFiles) }},
	"EtcdCannotStart": {`^at-risk.*i-3 cannot start: another program uses one of its ports$`, `^Stop the other program on i-3`, func(s *rulestest.Scene) { thirdFails(s, model.ExitPortTaken) }},
	"EtcdFrozen": {`^at-risk.*: etcd's process on i-3 is frozen`, `^Wait, because the agent on i-3 restarts etcd`, func(s *rulestest.Scene) {
		s.ThirdHas(func(v *model.Vitals) { v.Process.FrozenFor = time.Minute })
		s.ThirdIs(know.Unresponsive)
	}},
	"CertificateNotYetValid": {`^at-risk.*the certificate of i-3 is not valid yet, so the clock`, `correct the wrong clock`, func(s *rulestest.Scene) {
		rejectsThird(s, "is not valid before 2026-11-22 15:00 UTC", true)
	}},
	"UserMissing": {`authentication is on, but the agent's user does not exist`, `'quorumd etcdctl --user root user add quorumd --no-password' and 'quorumd etcdctl --user root user grant-role quorumd root'`, func(s *rulestest.Scene) {
		s.Stuck(know.Inconclusive, know.Inconclusive, know.Inconclusive)
		s.View.Members.Err = "list members: etcdserver: permission denied"
		s.Lasts(time.Minute)
	}},
	"CertificateOfPeer": {`^at-risk.*: the certificate of i-3 expired on 2026-11-22 11:00 UTC$`, `run on i-3: quorumd doctor`, func(s *rulestest.Scene) {
		rejectsThird(s, "expired on 2026-11-22 11:00 UTC", false)
		s.Lasts(2 * time.Minute)
		rulestest.FailProbe(&s.View, 3)
	}},
	"OpenFiles": {`^at-risk: 2 of 3 .*limit of 1024 open files$`, `^Find the client`, func(s *rulestest.Scene) {
		s.ThirdHas(func(v *model.Vitals) {
			v.Files, v.RefusesFor = model.Measured(model.OpenFiles{Open: 890, Limit: 1024}), time.Minute
		})
		s.Lasts(2 * time.Minute)
	}},
	"LoadRisen": {`^ok.*but etcd on i-3 is slow .*: clients have 60000 watches`, `run on i-3: quorumd top$`, func(s *rulestest.Scene) {
		s.ClientsOf(time.Second, 2*time.Minute, model.Loads{model.LoadWatches: 60000}, "i-3")
		s.Lasts(time.Minute)
	}},
	"MemoryShort": {`^ok.*i-3 is short of memory`, `^Raise MemoryMax=`, func(s *rulestest.Scene) {
		s.ThirdHas(func(v *model.Vitals) { v.Process.MemoryWait, v.Process.MemoryLimit = model.Measured(0.6), 50e6 })
		s.Lasts(2 * time.Minute)
	}},
	"CPUStarved": {`^ok.*a CPU quota throttles it$`, `CPUQuota=`, func(s *rulestest.Scene) {
		s.ThirdHas(func(v *model.Vitals) { v.Process.Throttled, v.Sync = model.Measured(0.9), rulestest.SlowSyncs })
		s.Lasts(2 * time.Minute)
	}},
	"LargePacketsLost": {`^ok.*drops large packets between i-3 and each of i-1 and i-2`, `same MTU`, func(s *rulestest.Scene) {
		s.ThirdHas(func(v *model.Vitals) { v.Network.LosesLarge = []model.InstanceID{"i-1", "i-2"} })
		s.Lasts(2 * time.Minute)
	}},
	"DiskSlow": {`^ok.*but the disk of i-3 is slow \(a sync takes about 400ms`, `replace it with a faster one`, func(s *rulestest.Scene) {
		s.ThirdHas(func(v *model.Vitals) { v.Sync = rulestest.SlowSyncs })
	}},
	"PacketLoss": {`^ok.*the network of i-3 loses about 30 % `, `explain PacketLoss`, func(s *rulestest.Scene) {
		s.ThirdHas(func(v *model.Vitals) { v.Network.Loss = model.Measured(0.31) })
		s.Lasts(2 * time.Minute)
	}},
	"NetworkSlow": {`^ok.*the network of i-3 is slow .* about 300ms`, `explain NetworkSlow`, func(s *rulestest.Scene) {
		s.ThirdHas(func(v *model.Vitals) { v.Network.RoundTrip = model.Measured(310 * time.Millisecond) })
		s.Lasts(2 * time.Minute)
	}},
	"PeerPortBlocked": {`^ok.*the peer port of i-3 does not accept connections`, `^Allow etcd's peer port`, func(s *rulestest.Scene) { s.ClosesThird(); s.Lasts(time.Minute) }},
	"EtcdStartHangs": {`^at-risk.*: the start of etcd on i-3 hangs at "opened backend db" \(for about 1m0s\)$`, `run on i-3: quorumd doctor$`, func(s *rulestest.Scene) {
		s.ThirdHas(func(v *model.Vitals) {
			v.Log = model.LogSigns{LastOfStart: "opened backend db", StartHangsFor: time.Minute}
		})
		s.ThirdIs(know.Starting)
		s.ThirdHolds(model.LockForRestart)
	}},
	"MemberCutOff": {`^at-risk.*i-3 gets no messages from the other members`, `^The cause is unknown`, func(s *rulestest.Scene) {
		s.ThirdIs(know.Leaderless)
		s.Lasts(time.Minute)
	}},
	"NoNewConnections": {`^at-risk: 2 of 3 .*i-3 accepts no new connections`, `^The cause is unknown`, func(s *rulestest.Scene) {
		s.ThirdHas(func(v *model.Vitals) { v.RefusesFor = time.Minute })
	}},
	"ClientPortBlocked": {`i-3 serves, but its client port does not respond to i-1`, `^Allow etcd's client port on i-3`, func(s *rulestest.Scene) {
		rulestest.ChangePeer(&s.View, "i-3", func(o *model.Peer) { o.Etcd = rulestest.ReportFor[know.Serving] })
		s.View.Health[3] = model.Fact[model.Health]{Err: "timed out", TimedOut: true}
		s.ChangeSigns("i-1", func(v *model.Vitals) { v.Network.ClosedClientPorts = []model.InstanceID{"i-3"} })
		s.Lasts(time.Minute)
	}},
	"MemberLagging": {`^ok.*i-3 lags about 40s behind the leader$`, `^The cause is unknown`, func(s *rulestest.Scene) {
		s.ThirdHas(func(v *model.Vitals) { v.Lag = model.Measured(model.Lag{Entries: 20, Time: 42 * time.Second}) })
		s.Lasts(2 * time.Minute)
	}},
	"EtcdSlow": {`^ok.*but etcd on i-3 is slow .*, although no load has risen$`, `^The cause is unknown.*quorumd top$`, func(s *rulestest.Scene) {
		s.ClientsOf(time.Second, 2*time.Minute, model.Loads{}, "i-3")
		s.Lasts(time.Minute)
	}},
	"DiskNearlyFull": {`^ok.*the disk of i-3 is nearly full \(about 4 KB left\)`, `before etcd stops`, func(s *rulestest.Scene) {
		s.ThirdHas(func(v *model.Vitals) { v.Disk.Space = model.Measured(model.Room{Free: 4096, Total: 1e9}) })
	}},
	"LeaderFlapping": {`^ok.*the leader keeps changing: i-3 lost 4 elections`, `begin on i-3`, func(s *rulestest.Scene) {
		s.ThirdHas(func(v *model.Vitals) { v.Elections = model.Elections{Lost: 4, LostAgo: time.Minute} })
	}},
	"ClockWrong":     {`^ok.*the clock of i-3 is about 10m0s ahead of the others$`, `start its NTP client`, func(s *rulestest.Scene) { s.Clocks(0, 10*time.Minute); s.Lasts(time.Minute) }},
	"DataNotMounted": {`^at-risk.*which is not mounted; i-1 `, `^Mount /var/lib/etcd`, func(s *rulestest.Scene) { s.View = rulestest.UnmountedNode() }},
	"UnitKeepsFailing": {`keeps failing on this node \(exit status 2, last error: discovery failed\)`, `^The cause is unknown to the agent. Correct the error, and etcd starts again. To read`, func(s *rulestest.Scene) {
		s.View.Unit.Value = model.Unit{Load: "loaded", Active: "activating", Sub: "auto-restart", Failure: "exit status 2"}
		s.View.Vitals = model.Observed(model.Vitals{Member: 1, Exits: model.Exits{FailedStarts: 3, Last: model.Exit{Message: "discovery failed"}}}, rulestest.T0)
		rulestest.FailProbe(&s.View, 1)
	}},
	"CertificateUnusable": {`the certificate /c.pem expired`, `^Replace this file`, func(s *rulestest.Scene) {
		s.Stuck(know.Inconclusive, know.Serving, know.Serving)
		s.View.Certificates = model.Observed([]model.Certificate{{File: "/c.pem", NotAfter: rulestest.T0.Add(-time.Hour)}}, rulestest.T0)
	}},
	"ArchiveFails": {`cannot archive etcd's data on this node \(read-only file system\)`, `^Repair or replace that disk`, func(s *rulestest.Scene) {
		s.View.Members.Value.Members = s.View.Members.Value.Members[1:]
		s.View.Outcomes[model.ArchiveData{}.Key()] = model.Outcome{Failures: know.LastingFailures, Ended: rulestest.T0, LastErr: "read-only file system"}
	}},
	"TLSLost": {`etcd on this node accepts plain text again, so it is open`, "^Put the newest files back", func(s *rulestest.Scene) {
		s.View.OutdatedFiles = []string{"/etc/a"}
		s.View.Change = model.Observed(model.Change{TLS: model.TLSState{Closed: true, Open: true}}, s.View.Now)
	}},
	"FilesOutdated": {`^ok.*files on this node are older than its saved state, as after a rollback \(/etc/a, /etc/b\)$`, "^Put the newest files back", func(s *rulestest.Scene) {
		s.View.OutdatedFiles = []string{"/etc/a", "/etc/b"}
		s.View.Change = model.Observed(model.Change{Pending: []string{"etcd 3.5.35"}, Failure: "the data needs 3.6"}, s.View.Now)
	}},
	"ChangeFailed": {`^ok.*etcd has failed with ETCD_LOG_LEVEL on this node \(exit status 1\), and was started as before$`, "^Undo or correct the change", func(s *rulestest.Scene) {
		s.View.Change = model.Observed(model.Change{Pending: []string{"ETCD_LOG_LEVEL"}, Failure: "exit status 1"}, s.View.Now)
	}},
	"NodeCannotUseData": {"^ok.*i-3 reports: i-3 has a fault$", "^Repair i-3", func(s *rulestest.Scene) { thirdReports(s, model.BlocksData) }},
	"NodeCannotVote":    {"^ok.*i-3 reports: i-3 has a fault$", "^Repair i-3", func(s *rulestest.Scene) { thirdReports(s, model.BlocksMember) }},
	"NodeCannotReboot":  {"^ok.*i-3 reports: i-3 has a fault$", "^Repair i-3", func(s *rulestest.Scene) { thirdReports(s, model.BlocksUpdates) }},
	"OtherNodeKnowsMore": {"^unknown: a reports: no quorum; ", "^Restore", func(s *rulestest.Scene) {
		emptyNode(s)
		rulestest.ChangePeer(&s.View, "a", func(o *model.Peer) {
			o.HasData, o.Opinion = true, model.Opinion{State: model.ClusterDown, Text: "no quorum", Step: model.Decide("Restore", model.Command{})}
		})
	}},
	"AgentSilent": {"^ok.*the agent of i-3 does not respond$", "systemctl start quorumd", func(s *rulestest.Scene) {
		s.View.Peers["i-3"] = model.Fact[model.Peer]{Err: "refused"}
		s.Lasts(know.RebootWithin)
	}},
	"ReplacementSuspended": {"^at-risk.*Launch of group g is suspended; i-3 is terminated", "resume-processes", func(s *rulestest.Scene) {
		s.ThirdIsDown()
		terminated(s, "i-3")
		rulestest.ChangePeer(&s.View, "i-2", func(o *model.Peer) { o.Terminating = true })
		s.View.Group.Value.Instances, s.View.Group.Value.Suspended = s.View.Group.Value.Instances[:2], model.ProcessLaunch
		s.Lasts(time.Hour)
		rulestest.FailProbe(&s.View, 3)
	}},
	"UnhealthyInstancesKept": {"^down.*the group reports i-2 and i-3 as unhealthy, but keeps",
		"^Try to reboot i-2 and i-3.*the data that is left: aws ec2 terminate-instances --instance-ids i-2 i-3$", func(s *rulestest.Scene) {
			s.TwoSilent()
			groupKeeps(s, "i-2", "i-3")
		}},
	"LockHeldLong": {"^ok.*i-3 has held the lock", "quorumd lock release", func(s *rulestest.Scene) {
		s.View.Lock.Value.Holders = []model.Holder{{Instance: "i-3", Reason: model.LockForOperator, Since: rulestest.T0.Add(-48 * time.Hour)}}
	}},
	"VoterKeepsCrashing": {"^at-risk: 2 of 3 .*i-3 keeps crashing", "^Find out why etcd crashes", thirdCrashes},
	"VoterAlsoCrashes": {"^at-risk.*keeps crashing .*; a downgrade", "downgrade cancel", func(s *rulestest.Scene) {
		thirdCrashes(s)
		rulestest.EnableDowngrade(&s.View)
	}},

	"Founding": {"^unknown.*Bootstrapping", "^Wait, because the agents start a new cluster", func(s *rulestest.Scene) {
		emptyNode(s)
		rulestest.RequestBootstrap(&s.View, false)
		s.Decide()
	}},
	"Recovering": {"^down.*the quorum is lost", "^Wait, because the agents continue", func(s *rulestest.Scene) {
		s.Config, s.State, s.View = rulestest.LostView()
		s.View.Record.Recovery = &model.Recovery{Lost: 9}
	}},
	"FinalBackup": {"^down.*makes its last backup", "To keep the cluster", lastVoterStopped},
	"FinalBackupComplete": {"^down.*the final backup is complete", "they continue with this backup", func(s *rulestest.Scene) {
		lastVoterStopped(s)
		s.View.Outcomes[model.BackupKey(true)] = model.Outcome{Started: rulestest.T0, Succeeded: rulestest.T0}
	}},
	"StaysAtZero": {"^down.*i-1 stays, because i-3 possibly needs", "^To keep the cluster, start that member", func(s *rulestest.Scene) {
		s.TwoSilent()
		s.ScaledToZero()
		s.View.Group.Value.Instances = s.View.Group.Value.Instances[:2]
		s.Lasts(time.Minute)
		s.View.Members.At = rulestest.T0.Add(-time.Hour)
	}},
	"EndsWithoutQuorum": {"^down.*about to be lost", "set the desired capacity above 0", func(s *rulestest.Scene) {
		s.TwoSilent()
		s.ScaledToZero()
		s.State.GivenUpSince = s.State.ZeroSince
	}},
	"JoinNeedsOperator": {"^unknown.*denied", "quorumd", func(s *rulestest.Scene) {
		s.Config, s.State, s.View = rulestest.AllLostView()
		s.View.Requests, s.View.Group.Value.ClusterTag, s.View.Region = nil, "", model.Fact[model.Region]{Err: "denied"}
	}},
	"ClusterMissing": {"^unknown.*no listed node has data", "quorumd bootstrap --fresh", emptyNode},
	"LeavesAfterAllVoters": {"^unknown: all voters are terminated", "terminate this instance", func(s *rulestest.Scene) {
		twoTerminated(s)
		s.View.Record.Voters = model.VotersOf(s.View.Members.Value)[1:]
		neverReadList(s)
		s.Leaves()
	}},
	"LeavesWithoutQuorum": {"^unknown: too few voters are left", "quorumd recover --yes", func(s *rulestest.Scene) {
		hidesLoss(s)
		s.View.Record.Voters = model.VotersOf(s.View.Members.Value)
		neverReadList(s)
		s.Leaves()
	}},
	"LeavesAlone": {"^unknown: this node is leaving", "^Wait, because the agent looks for the other members", func(s *rulestest.Scene) {
		s.TwoSilent()
		neverReadList(s)
		s.Leaves()
	}},
	"NoClusterYet": {"^unknown.*not found a cluster yet", "^Wait, because the agents look for the cluster", func(s *rulestest.Scene) {
		s.View = model.View{Now: rulestest.T0, Self: model.Self{Instance: "i-9"}}
	}},

	"AlarmAndDataDiffers": {"^down.*CORRUPT alarm, and .*i-3", "quorumd rejoin", func(s *rulestest.Scene) { corruptAlarm(s); s.Confirm("AAB") }},
	"AlarmDoesNotEnd": {`^down.*cannot end it \(denied\)`, "etcdctl alarm disarm", func(s *rulestest.Scene) {
		corruptAlarm(s)
		s.View.Outcomes[model.EndCorruptAlarm{}.Key()] = model.Outcome{Failures: know.FailureLimit, LastErr: "denied"}
	}},
	"AlarmIsOver":       {"^down.*CORRUPT alarm$", "^Wait: the data of all voters agrees", func(s *rulestest.Scene) { corruptAlarm(s); s.Confirm("AAA") }},
	"AlarmOnOnlyVoter":  {"^down.*CORRUPT alarm$", "^No other voter is left", func(s *rulestest.Scene) { s.KeepVoters(1); corruptAlarm(s) }},
	"AlarmAndVoterDown": {"^down.*i-3 does not serve", "^Start etcd on i-3", func(s *rulestest.Scene) { corruptAlarm(s); s.ThirdIsDown() }},
	"AlarmNotCompared":  {"^down.*the data cannot be compared", "quorumd verify", func(s *rulestest.Scene) { corruptAlarm(s); s.Compare("A--") }},
	"CorruptAlarm":      {"^down.*CORRUPT alarm$", "^Wait, and remove no member", corruptAlarm},
	"FullWithoutDetails": {"^down.*i-2 is full$", "run on i-1: quorumd status", func(s *rulestest.Scene) {
		s.Config.Role, s.View.Self.Instance, s.View.Record = model.RoleWorker, "i-9", model.Record{}
		s.Full(model.SpaceReport{})
	}},
	"FullDefragFails": {"^down.*i-2 cannot be defragmented: no room", "^Correct this error on i-2", func(s *rulestest.Scene) { s.Full(model.SpaceReport{Err: "no room"}) }},
	"FullSizeUnknown": {"^down.*on i-3, etcd does not respond", "^Wait, because i-3 may be rebooting", func(s *rulestest.Scene) {
		s.Full(model.SpaceReport{})
		s.ThirdIsDown()
	}},
	"FullOfNewKeys": {"^down.*i-2 is full, mostly with live data$", `^Delete keys, and then compact .*compaction 50.*quorumd top$`, func(s *rulestest.Scene) {
		s.Full(model.SpaceReport{})
		s.AllGrow(model.Growth{By: model.FillingLive})
	}},
	"FullNeedsDefrag": {"^down.*i-2 is full$", "quorumd defrag --all", func(s *rulestest.Scene) { s.Full(model.SpaceReport{NeedsRequest: true}) }},
	"FullAndDataDiffers": {"^down.*i-2 is full.*, and .*i-3", "quorumd rejoin", func(s *rulestest.Scene) {
		s.Confirm("AAB")
		s.Full(model.SpaceReport{Turn: true})
		s.Lasts(2 * time.Hour)
	}},
	"FullOfHistory": {"^down.*i-2 is full$", "etcdctl compaction 50", func(s *rulestest.Scene) { s.Full(model.SpaceReport{Defragmented: 1, StillFull: true}) }},
	"FullDefragPending": {"^down.*i-2 is full", "^Wait until the agents have defragmented", func(s *rulestest.Scene) {
		s.Full(model.SpaceReport{Turn: true})
		s.ChangeHealth(func(h *model.Health) { h.DBInUse = 50 << 20 })
	}},
	"FullQuotaUnknown": {"^down.*its quota cannot be read", "^If the quota is higher", func(s *rulestest.Scene) {
		s.FullAfterCompaction()
		rulestest.ChangeHealth(&s.View, func(h *model.Health) { h.Quota = 0 }, 2)
	}},
	"FullOfLiveData": {"^down.*live data fills the quota", "^Delete keys", (*rulestest.Scene).FullAfterCompaction},
	"NoLongerFull":   {"^down.*no database is full any more", "^Wait, because the agents end the alarm", func(s *rulestest.Scene) { rulestest.FillDatabases(&s.View, 50, 50, 50) }},

	"CutOff": {"^unknown.*i-4 reports that etcd serves", "quorumd doctor", func(s *rulestest.Scene) {
		s.TwoSilent()
		s.View.Peers["i-4"] = model.Observed(model.Peer{Instance: "i-4", Opinion: model.Opinion{State: model.ClusterAtRisk}}, rulestest.T0)
		s.Lasts(time.Minute)
	}},
	"AllVotersLost": {"^down.*all voters are terminated, and the learner", "restore the backup on another node", func(s *rulestest.Scene) {
		s.Stuck(know.Leaderless, know.NoReport)
		terminated(s, "i-2")
		s.View.Members.Value.Members[0].Learner, s.View.LocalEtcd.Value.Learner = true, true
	}},
	"LossHidden": {"too few voters are left", "quorumd recover --yes", func(s *rulestest.Scene) {
		hidesLoss(s)
	}},
	"NoVoterResponds": {"^unknown: no voter responds to this node", "^Wait, and terminate no instance", func(s *rulestest.Scene) { s.Stuck(know.KnowsLeader, know.KnowsLeader, know.KnowsLeader) }},
	"DefragsAlone": {"^down.*the agent defragments the only voter$", "^Wait until the defragmentation has ended", func(s *rulestest.Scene) {
		s.Stuck(know.Unresponsive)
		s.View.InFlight = &model.InFlight{Action: model.Defragment{}, Started: s.View.Now}
	}},
	"LeaderUnknown": {"^unknown.*prevent the check for a leader", "explain LeaderUnknown", func(s *rulestest.Scene) { s.Stuck(know.Inconclusive, know.NoReport, know.NoReport) }},
	"Electing":      {"^down", "^Wait, because etcd elects a leader", func(s *rulestest.Scene) { s.Stuck(know.Leaderless, know.Starting, know.Starting) }},
	"NoLeader":      {"^down.*3 of 3 voters know no leader", "^Wait, because the agents restart etcd", func(s *rulestest.Scene) { s.Stuck(know.Leaderless, know.Leaderless, know.Leaderless) }},
	"OwnerStartsEtcd": {"^down.*etcd does not run on i-2 and i-3$", "^Wait until etcd's owner starts etcd on i-2", func(s *rulestest.Scene) {
		s.Stuck(know.Leaderless, know.Starting, know.Starting)
		s.Config.Platform = model.StaticWithOwner()
		s.View.UseMembersAsList()
	}},
	"NeverHadLeader": {"^down", "^This node has never seen a leader", func(s *rulestest.Scene) {
		twoTerminated(s)
		neverReadList(s)
		pr := &model.Proposal{GroupARN: "arn", Committed: true, Members: []model.ProposedMember{
			{Instance: "i-1", PeerURL: "https://1:2380"}, {Instance: "i-2", PeerURL: "https://2:2380"}, {Instance: "i-3", PeerURL: "https://3:2380"}}}
		s.View.Record.Member, s.View.Data.Value.Member = pr.MemberID("i-1"), pr.MemberID("i-1")
		s.View.Record.Proposal, s.View.Record.Cluster, s.View.Data.Value.Cluster = pr, pr.ClusterID(), pr.ClusterID()
	}},
	"AwaitsRecovery": {"^down.*2 of 3 voters are terminated", "^Wait, because the agents continue", twoTerminated},
	"QuorumLost":     {"^down.*2 of 3 voters are terminated", "^Bring a lost machine back", func(s *rulestest.Scene) { twoTerminated(s); s.Config.Recover = false }},
	"VotersLostData": {"^down.*the data of i-2, i-3 is lost", "explain QuorumLost", func(s *rulestest.Scene) {
		s.TwoSilent()
		for id := range s.View.Peers {
			s.View.Peers[id] = model.Observed(model.Peer{Instance: id}, rulestest.T0)
		}
	}},
	"RestartingEtcd": {"^down.*no report from i-2, i-3", "^Wait, because the agents restart etcd", func(s *rulestest.Scene) {
		s.TwoSilent()
		s.View.Record.Restart = &model.RestartAttempt{Plan: model.RestartPlan{Attempt: 1, Round: 1, Order: []model.MemberID{2, 1, 3}}, Since: rulestest.T0, Attempts: 1}
	}},
	"AgentsUnreachable": {"^down.*no report from i-2, i-3", "^Check the other machines", (*rulestest.Scene).TwoSilent},
	"RestartsNotAllowed": {"^down.*know no leader", "quorumd force-election", func(s *rulestest.Scene) {
		s.Stuck(know.Leaderless, know.Leaderless, know.Leaderless)
		s.Config.Force.Enabled = false
		s.Lasts(time.Minute)
	}},
	"Down": {"^down", "^Find the cause: quorumd explain AttemptsExhausted", func(s *rulestest.Scene) {
		s.Stuck(know.Leaderless, know.Leaderless, know.Leaderless)
		s.Config.Force.MaxAttempts = 0
		s.Lasts(time.Minute)
	}},

	"NotAsked": {"^unknown: this node has not checked all voters yet$", "the agent checks the voters", func(s *rulestest.Scene) {
		delete(s.View.Health, 3)
		delete(s.View.Peers, "i-3")
	}},
	"CannotCheck": {"^unknown: this node cannot check", "quorumd doctor", func(s *rulestest.Scene) { s.Stuck(know.Inconclusive, know.Serving, know.Serving) }},
	"QuorumUnproven": {"^unknown.*probably down", "the agent checks the voters again", func(s *rulestest.Scene) {
		s.View.Now = rulestest.T0.Add(time.Second)
		rulestest.FailProbe(&s.View, 2)
		rulestest.FailProbe(&s.View, 3)
	}},
	"DataDiffers":        {"^at-risk: 2 of 3 .*i-3", "Run on i-3: quorumd rejoin", func(s *rulestest.Scene) { s.Confirm("AAB") }},
	"VoterTerminated":    {`^at-risk.*i-3 is terminated$`, `^Wait. The agents remove`, func(s *rulestest.Scene) { s.ThirdIsDown(); terminated(s, "i-3") }},
	"VoterHoldsLock":     {`^at-risk.*i-3 holds the lock \(rebooting\)$`, `^Wait until i-3 has released`, func(s *rulestest.Scene) { s.ThirdIsDown(); s.ThirdHolds(model.LockForReboot) }},
	"VoterSilent":        {`^at-risk.*i-3 does not respond$`, `^Wait, because i-3 may be rebooting`, (*rulestest.Scene).ThirdIsDown},
	"VoterHangs":         {`^at-risk.*i-3 has an etcd that does not respond$`, `restarts etcd`, func(s *rulestest.Scene) { s.ThirdIs(know.Unresponsive) }},
	"VoterStarts":        {`^at-risk.*starting or stopped$`, `^Wait until etcd on i-3 has started`, func(s *rulestest.Scene) { s.ThirdIs(know.Starting) }},
	"VoterWithoutLeader": {`^at-risk.*without a leader$`, `^The cause is unknown`, func(s *rulestest.Scene) { s.ThirdIs(know.Leaderless) }},
	"VotersUnhealthy":    {`^at-risk.*does not respond to this node$`, `^The cause is unknown`, func(s *rulestest.Scene) { s.ThirdIs(know.KnowsLeader); s.Lasts(time.Minute) }},
	"DowngradeEnabled":   {"^ok.*a downgrade of etcd is enabled", "downgrade cancel", func(s *rulestest.Scene) { rulestest.EnableDowngrade(&s.View) }},
	"VotersMissing":      {"^at-risk.*a voter is missing$", "^Wait, because the group launches", func(s *rulestest.Scene) { s.KeepVoters(2) }},
	"Healthy":            {"^ok.*1 can fail without an outage$", "^: $", func(*rulestest.Scene) {}},
}

func rejectsThird(s *rulestest.Scene, flaw string, early bool) {
	rulestest.FailProbe(&s.View, 3)
	s.View.Peers["i-3"] = model.Fact[model.Peer]{Value: model.Peer{AuthFailed: true}, Err: "tls"}
	s.View.Certificates = model.Observed([]model.Certificate{{Rejected: "the certificate of 3 " + flaw, Host: "3", Flaw: flaw, Early: early}}, rulestest.T0)
}
