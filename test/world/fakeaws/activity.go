package fakeaws

import (
	"slices"
	"time"
)

// Statuses of a scaling activity; the values are AWS's.
const (
	activityPreInService = "PreInService"
	activityMidHook      = "MidLifecycleAction"
	activityInProgress   = "InProgress"
	activitySuccessful   = "Successful"
	activityCancelled    = "Cancelled"
	activityFailed       = "Failed"
)

const launchCause = "an instance was started in response to a difference between desired and actual capacity"

// maxActivities limits the number of activities in Cloud.activities. The oldest activities are
// dropped.
const maxActivities = 1000

// activity is one entry of DescribeScalingActivities. It keeps its earlier statuses, because
// Describe calls can return an old state, see SetStaleness. Cloud.mu guards it.
type activity struct {
	id, group, arn     string
	description, cause string
	zone               string
	start              time.Time
	steps              []activityStep // oldest first, never empty
}

type activityStep struct {
	at       time.Time
	status   string
	message  string
	progress int
}

func (s activityStep) isLast() bool {
	return s.status == activitySuccessful || s.status == activityCancelled || s.status == activityFailed
}

func (a *activity) ended() bool { return a.steps[len(a.steps)-1].isLast() }

func launchDescription(pool bool) string {
	if pool {
		return "Launching a new EC2 instance into warm pool: "
	}
	return "Launching a new EC2 instance: "
}

// beginActivity logs the start of an activity for an instance. The caller of beginActivity, addStep
// and endActivity holds c.mu.
func (c *Cloud) beginActivity(m *machine, what, cause string) {
	a := c.addActivity(m.Group, what+m.ID, cause)
	a.zone = m.Zone
	if g := c.groupOf(m); g != nil {
		a.arn = g.arn
	}
	if m.Lifecycle == m.lifecycleState(LifecyclePending) {
		a.steps[0].status, a.steps[0].progress = activityPreInService, 30
	}
	m.act = a
}

// addActivity logs an activity that is in progress.
func (c *Cloud) addActivity(group, description, cause string) *activity {
	now := c.now()
	a := &activity{id: uuid(c.ids.activities), group: group, description: description, start: now,
		cause: "At " + now.UTC().Format("2006-01-02T15:04:05Z") + " " + cause + ".",
		steps: []activityStep{{at: now, status: activityInProgress, progress: 50}}}
	if len(c.activities) >= maxActivities {
		c.activities = slices.Delete(c.activities, 0, len(c.activities)-maxActivities+1)
	}
	c.activities = append(c.activities, a)
	return a
}

// addStep changes the status of an instance's current activity.
func (c *Cloud) addStep(m *machine, status string, percent int) {
	if m.act != nil && !m.act.ended() {
		m.act.steps = append(m.act.steps, activityStep{at: c.now(), status: status, progress: percent})
	}
}

// endActivity ends an instance's activity if it has not ended.
func (c *Cloud) endActivity(m *machine, status, message string) {
	if m.act == nil || m.act.ended() {
		return
	}
	m.act.steps = append(m.act.steps, activityStep{at: c.now(), status: status, message: message, progress: 100})
}

// asOf returns the activity as it was at the given time.
func (a *activity) asOf(at time.Time) xmlActivity {
	s := a.steps[0]
	for _, later := range a.steps {
		if !later.at.After(at) {
			s = later
		}
	}
	return a.atStep(s)
}

func (a *activity) atStep(s activityStep) xmlActivity {
	x := xmlActivity{ID: a.id, Group: a.group, ARN: a.arn, Description: a.description, Cause: a.cause,
		StartTime: timestamp(a.start), StatusCode: s.status, StatusMessage: s.message, Progress: s.progress,
		Details: `{"Availability Zone":"` + a.zone + `"}`}
	if s.isLast() {
		x.EndTime = timestamp(s.at)
	}
	return x
}

// lastActivities returns the activities that a call has just started for these instances. Like AWS,
// it returns their first status, even if they have already ended.
func (c *Cloud) lastActivities(ids []string) members[xmlActivity] {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out members[xmlActivity]
	for _, id := range ids {
		if m := c.findInstance(id); m != nil && m.act != nil {
			out.add(m.act.atStep(m.act.steps[0]))
		}
	}
	return out
}

func (c *Cloud) describeActivities(req *request) (any, error) {
	limit, err := recordLimit(req, 100, 100)
	if err != nil {
		return nil, err
	}
	name, ids := req.form.Get("AutoScalingGroupName"), req.list("ActivityIds.member")
	if name != "" && c.describedView().group(name) == nil {
		return nil, noGroup(name)
	}
	c.mu.Lock()
	at := c.now().Add(-c.staleness)
	var all []xmlActivity
	for _, a := range slices.Backward(c.activities) {
		wanted := (name == "" || a.group == name || a.arn == name) && (len(ids) == 0 || slices.Contains(ids, a.id))
		if wanted && !a.start.After(at) {
			all = append(all, a.asOf(at))
		}
	}
	c.mu.Unlock()
	part, next, err := page(all, req.form.Get("NextToken"), limit)
	if err != nil {
		return nil, err
	}
	return struct {
		Activities members[xmlActivity]
		NextToken  string `xml:",omitempty"`
	}{members[xmlActivity]{part}, next}, nil
}
