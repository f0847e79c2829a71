package fakeaws

import (
	"slices"
	"time"
)

// The actions in this file read their parameters, call the corresponding Go method and build the
// response.

// groupAndInstances reads the group and the instances from a request.
func groupAndInstances(req *request) (group string, ids []string, err error) {
	group, err = req.need("AutoScalingGroupName")
	if err != nil {
		return "", nil, err
	}
	ids = req.list("InstanceIds.member")
	if len(ids) == 0 {
		_, err = req.need("InstanceIds")
	}
	return group, ids, err
}

// changeInstancesOf calls f with the instances in a request, and returns the activities that f has
// started.
func (c *Cloud) changeInstancesOf(req *request, f func(group string, ids []string, decrement bool) error) (any, error) {
	group, ids, err := groupAndInstances(req)
	if err != nil {
		return nil, err
	}
	decrement, err := req.needBoolean("ShouldDecrementDesiredCapacity")
	if err != nil {
		return nil, err
	}
	return c.activitiesOf(ids, f(group, ids, decrement))
}

// activitiesOf returns the response of a call that has started activities for these instances. If
// err is not nil, the call has failed, and activitiesOf returns only err.
func (c *Cloud) activitiesOf(ids []string, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return struct{ Activities members[xmlActivity] }{c.lastActivities(ids)}, nil
}

func (c *Cloud) enterStandby(req *request) (any, error) {
	return c.changeInstancesOf(req, c.EnterStandby)
}

func (c *Cloud) detachInstances(req *request) (any, error) {
	return c.changeInstancesOf(req, c.DetachInstances)
}

func (c *Cloud) exitStandby(req *request) (any, error) {
	group, ids, err := groupAndInstances(req)
	if err != nil {
		return nil, err
	}
	return c.activitiesOf(ids, c.ExitStandby(group, ids))
}

func (c *Cloud) attachInstances(req *request) (any, error) {
	group, ids, err := groupAndInstances(req)
	if err != nil {
		return nil, err
	}
	return noResult{}, c.AttachInstances(group, ids)
}

func (c *Cloud) setInstanceHealth(req *request) (any, error) {
	id, err := req.need("InstanceId")
	if err != nil {
		return nil, err
	}
	status, err := req.need("HealthStatus")
	if err != nil {
		return nil, err
	}
	if status != "Healthy" && status != "Unhealthy" {
		return nil, invalid("Health status %s is not valid. Valid values are: Healthy, Unhealthy", status)
	}
	respect, err := req.boolean("ShouldRespectGracePeriod", true)
	if err != nil {
		return nil, err
	}
	return noResult{}, c.SetHealth(id, status == "Healthy", respect)
}

// Limits of HeartbeatTimeout on AWS, in seconds.
const minHookTimeout, maxHookTimeout = 30, 7200

func (c *Cloud) putLifecycleHook(req *request) (any, error) {
	err := req.allowOnly("AutoScalingGroupName", "LifecycleHookName", "LifecycleTransition", "HeartbeatTimeout", "DefaultResult", "NotificationMetadata")
	if err != nil {
		return nil, err
	}
	group, name, err := groupAndHook(req)
	if err != nil {
		return nil, err
	}
	g, err := c.currentConfig(group)
	if err != nil {
		return nil, err
	}
	h := Hook{Name: name}
	if i := slices.IndexFunc(g.Hooks, func(o Hook) bool { return o.Name == name }); i >= 0 {
		h = g.Hooks[i]
	}
	h.Transition = Transition(fallback(req.form.Get("LifecycleTransition"), string(h.Transition)))
	h.DefaultResult = fallback(req.form.Get("DefaultResult"), h.DefaultResult)
	h.Metadata = fallback(req.form.Get("NotificationMetadata"), h.Metadata)
	seconds, err := req.optionalNumber("HeartbeatTimeout")
	switch {
	case err != nil:
		return nil, err
	case seconds != nil && (*seconds < minHookTimeout || *seconds > maxHookTimeout):
		return nil, invalid("Heartbeat Timeout must be between %d and %d seconds, not %d", minHookTimeout, maxHookTimeout, *seconds)
	case seconds != nil:
		h.HeartbeatTimeout, h.GlobalTimeout = time.Duration(*seconds)*time.Second, 0
	}
	if h.Transition == "" {
		return nil, invalid("Lifecycle transition must be specified for a new lifecycle hook")
	}
	return nil, c.PutHook(group, h)
}

func fallback(s, otherwise string) string {
	if s == "" {
		return otherwise
	}
	return s
}

// currentConfig returns a group's current configuration.
func (c *Cloud) currentConfig(name string) (GroupConfig, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g := c.findGroup(name); g != nil {
		return g.GroupConfig, nil
	}
	return GroupConfig{}, noGroup(name)
}

func (c *Cloud) deleteLifecycleHook(req *request) (any, error) {
	group, name, err := groupAndHook(req)
	if err != nil {
		return nil, err
	}
	return nil, c.DeleteHook(group, name)
}

func (c *Cloud) updateAutoScalingGroup(req *request) (any, error) {
	const template, specification = "LaunchTemplate.", "LaunchTemplateSpecification."
	err := req.allowOnly("AutoScalingGroupName", "MinSize", "MaxSize", "DesiredCapacity", "HealthCheckGracePeriod",
		template+"LaunchTemplateId", template+"LaunchTemplateName", template+"Version", mixedPrefix+"Overrides",
		mixedPrefix+specification+"LaunchTemplateId", mixedPrefix+specification+"LaunchTemplateName", mixedPrefix+specification+"Version")
	if err != nil {
		return nil, err
	}
	group, err := req.need("AutoScalingGroupName")
	if err != nil {
		return nil, err
	}
	var u Update
	for name, into := range map[string]**int{"MinSize": &u.Min, "MaxSize": &u.Max, "DesiredCapacity": &u.Desired} {
		if *into, err = req.optionalNumber(name); err != nil {
			return nil, err
		}
	}
	grace, err := req.optionalNumber("HealthCheckGracePeriod")
	if err != nil {
		return nil, err
	}
	if grace != nil {
		d := time.Duration(*grace) * time.Second
		u.GracePeriod = &d
	}
	for _, at := range []string{template, mixedPrefix + specification} {
		if v := req.form.Get(at + "Version"); v != "" {
			u.TemplateVersion = &v
		}
	}
	if u.Overrides, err = req.overrides(); err != nil {
		return nil, err
	}
	return noResult{}, c.UpdateGroup(group, u)
}

// noResult is the result of an action whose response has no element for a result, such as
// <SuspendProcessesResult>.
type noResult struct{}
