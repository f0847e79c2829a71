package fakeaws

// QuotaExceeded is a message for RefuseLaunches. It begins like that of an account with the default quota.
const QuotaExceeded = "You have requested more vCPU capacity than your current vCPU limit of 5 allows."

// refusal is the setting of RefuseLaunches.
type refusal struct {
	message string
	above   int
}

// RefuseLaunches lets a launch fail if its group already has this number of instances, or more. The group records
// a failed activity with the message, and tries again after Timing.Retry. An empty message ends the refusals.
func (c *Cloud) RefuseLaunches(message string, above int) {
	c.update(func() { c.refusal = refusal{message, above} })
}

// failLaunch records a launch that has created no instance.
func (c *Cloud) failLaunch(g *group, message string) {
	c.emit(Event{Kind: LaunchFailed, Group: g.Name, Note: message})
	message += " Launching EC2 instance failed."
	a := c.addActivity(g.Name, "Launching a new EC2 instance.  Status Reason: "+message, launchCause)
	a.arn, a.steps = g.arn, []activityStep{{at: a.start, status: activityFailed, message: message, progress: 100}}
	c.holdOffLaunches(g)
}
