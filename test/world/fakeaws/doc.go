// Package fakeaws emulates the part of AWS that an agent inside an auto scaling group uses: EC2
// Auto Scaling, EC2, instance metadata, and a few calls of Route 53 and Systems Manager. It uses
// AWS's protocols, so the AWS SDKs, boto3 and the aws command line work with it unchanged.
//
// Unlike other emulators, fakeaws runs lifecycle hooks. An instance waits in Pending:Wait or
// Terminating:Wait, heartbeats extend this wait, and hooks time out. CONTINUE and ABANDON have the
// same effect as on AWS.
//
// # Example
//
//	cloud, err := fakeaws.New(fakeaws.Config{Seed: 1})
//	...
//	defer cloud.Close()
//	err = cloud.AddGroup(fakeaws.GroupConfig{
//		Name: "etcd", Min: 0, Max: 5, Desired: 3,
//		Hooks: []fakeaws.Hook{
//			{Name: "join", Transition: fakeaws.Launching, HeartbeatTimeout: 10 * time.Minute},
//			{Name: "leave", Transition: fakeaws.Terminating, HeartbeatTimeout: 10 * time.Minute},
//		},
//	})
//	url, err := cloud.Serve(listener) // AWS_ENDPOINT_URL for all services
//
// Clients must sign their requests, but the emulator does not check the signature, so any key
// works.
//
// # Life of an instance
//
//	EC2 state       pending ──────► running ───────────────────────► shutting-down ─► terminated
//	lifecycle       Pending ─► Pending:Wait ─► Pending:Proceed ─► InService
//	                                InService ─► Terminating ─► Terminating:Wait ─► Terminating:Proceed ─► left
//	metadata target InService ...............................| Terminated ..........................
//
// In metadata, the target state is InService after the launch. It becomes Terminated when the group
// decides to terminate the instance. The event log calls this decision "notice".
//
// An instance stays in a :Wait state until all its hooks are completed or have timed out. A hook
// times out if it gets no heartbeat for HeartbeatTimeout, and at the latest after GlobalTimeout. If
// a launching hook ends with ABANDON, the group terminates and replaces the instance. A termination
// continues after both CONTINUE and ABANDON, but ABANDON also cancels the other hooks.
//
// # Standby, detach, attach and warm pool
//
//	standby      InService ─► EnteringStandby ─► Standby ─► Pending ─► InService       no hooks, target Standby
//	detach       InService or Standby ─► Detaching, then in no group                    no hooks, target Detached
//	attach       in no group ─► Pending ─► InService                                    no hooks
//	warm pool    Warmed:Pending ─► :Wait ─► :Proceed ─► Warmed:Stopped                  launching hooks, target Warmed:Stopped
//	leave pool   Warmed:Stopped ─► Pending ─► Pending:Wait ─► ... InService             launching hooks again
//	return       InService ─► Warmed:Pending ─► :Wait ─► :Proceed ─► Warmed:Stopped     terminating hooks
//	terminate    Warmed:Stopped ─► Warmed:Terminating ─► :Wait ─► :Proceed ─► left      terminating hooks
//
// An instance in Warmed:Pending:Wait waits for the launching hooks if it is new. It waits for the
// terminating hooks if it returns from service to the pool (WarmPool.Reuse).
// DescribeAutoScalingGroups does not list the instances of a pool. DescribeWarmPool and
// DescribeAutoScalingInstances do.
//
// GroupConfig.Overrides lists the instance types of a mixed instances policy. An instance whose
// type has the weight 2 provides 2 units of capacity. So with the desired capacity 3, the group has
// two such instances.
//
// An instance refresh terminates as many instances as MinHealthy allows. With MaxHealthy above 100,
// it launches new instances before it terminates old ones. A refresh does not complete while one of
// its old instances is in standby.
//
// A group replaces unhealthy and stopped instances, but not instances in standby. With
// GroupConfig.Maintenance or Cloud.SetLaunchBeforeTerminate, it can keep an unhealthy instance until
// the replacement is in service. With GroupConfig.Retain, it keeps an instance whose terminating hook
// was abandoned.
//
// TerminateInstances of EC2, a Spot interruption and the loss of a machine do not run hooks. The
// instance changes to shutting-down at once, and the group replaces the instance when it detects
// this state. EC2 lists a terminated instance for one hour. After one hour, the instance id is
// unknown: a request for it fails, or lacks the instance (Cloud.OmitUnknownInstances).
//
// GroupConfig.ReplaceWhen determines whether the group replaces a terminating instance at once, or
// after the instance has terminated. On AWS, either can happen.
//
// # Time
//
// Every timer runs on Config.Clock. The default is RealClock, which also works inside a
// testing/synctest bubble. A ManualClock only moves when a test calls Advance. Advance also runs
// the timers that become due, in the test's goroutine. By default, Config.Timing is zero. Every
// change is then complete when the call returns, so a test does not have to sleep or poll.
//
// A synctest bubble has no network. Transport passes the requests of an SDK client directly to a
// handler, without a network.
//
// # Machines
//
// By default instances are only records. A Driver runs a machine for each instance, and a
// PowerDriver can also stop and start it. The Cloud calls Start when an instance launches, and Stop
// when the instance changes to shutting-down. It never calls Stop before Start has returned. An
// instance stays pending until Start has returned, and shutting-down until Stop has returned, so
// the machine of a terminated instance no longer runs.
//
// Each instance has a metadata service. Config.ListenMetadata can open its listener before Start is
// called. Start can also open a listener itself, for example inside a network namespace, and pass
// the listener to Cloud.ServeMetadata. A test can use Cloud.MetadataHandler without a network.
// Credentials from metadata contain the instance id, so Cloud.Calls can show the calling instance.
//
// # Volumes
//
//	volume       creating ─► available ─► in-use ................................ ─► available ─► deleting
//	attachment                            attaching ─► attached ─► detaching
//
// With GroupConfig.DataVolume, each instance begins with a second EBS volume, which is in use from
// the start. After the termination, the instance shows no devices, and its volumes are detached.
// Those with DeleteOnTermination are then deleted. A volume that was attached later remains by
// default. A VolumeDriver gives each volume a real disk. Root volumes appear only in Describe calls.
//
// # Faults
//
// Cloud.AddFault injects outages, throttling, denied access, delays, malformed responses and
// responses that are lost after the call took effect, for one service, action or caller.
// Cloud.SetZoneOutage makes EC2's calls fail as they do during the outage of a zone.
// Cloud.RefuseLaunches lets launches fail, as with a quota or without capacity.
// Cloud.StickVolume keeps a volume attaching, detaching or in use.
// Cloud.SetStaleness makes Describe calls return an earlier state, including earlier tags. Faults
// and stale responses can also be controlled over HTTP, for example from a shell (see AdminUsage).
//
// # Logs
//
// Cloud.Events is the log of all changes of instances, hooks and groups. Cloud.AwaitEvent waits for
// an event, and Cloud.Subscribe receives all of them. Cloud.Calls is the log of API calls, for
// tests that limit the number of calls.
//
// # Comparison with AWS
//
// Tests compare the emulator with AWS's clients and with other emulators. One table of calls
// (suite_test.go) runs through the SDK for Go, boto3 and the aws command, and the test compares the
// complete results. Another table of calls (moto_test.go) also runs on moto, an emulator in Python,
// for the actions that moto supports. test/world/imdsmock runs the same checks on this metadata service
// and on Amazon's own mock. PutLifecycleHook, PutWarmPool, StartInstanceRefresh and
// UpdateAutoScalingGroup return an error for parameters that the emulator does not support.
//
// # Not emulated
//
//   - Creation and deletion of groups over the API, notifications to queues and topics, health
//     checks of load balancers, scaling policies, protection from scale-in, cooldowns, replacement
//     of root volumes. If a test needs the target state that such a feature sets, it can use
//     Cloud.SetMetadata.
//   - Instance refresh: checkpoints, rollback, bake time, alarms. Instances of the warm pool are
//     not refreshed.
//   - Mixed instances policies: allocation strategies (the first type is launched), Spot,
//     requirements instead of types, and weights in instance refreshes and warm pools.
//   - Volumes: sizes, types, encryption, Multi-Attach, forced detachment, and creation over the API.
//   - IAM. To emulate a missing permission, add the fault AccessDenied.
package fakeaws
