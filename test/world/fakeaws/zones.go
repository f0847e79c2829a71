package fakeaws

import (
	"net/http"
	"slices"
)

// SetZoneOutage begins or ends the outage of an availability zone. During the outage, groups launch
// in the other zones. DescribeInstances fails unless the request has ids, and none of them is in this
// zone. The machines in the zone keep running until the test turns them off.
func (c *Cloud) SetZoneOutage(zone string, down bool) {
	c.update(func() { c.zonesDown[zone] = down })
}

// OmitUnknownInstances chooses how DescribeInstances answers for an id that EC2 no longer lists. If
// omit is true, the response succeeds without this instance. By default, the response is the error
// InvalidInstanceID.NotFound. AWS gives both answers.
func (c *Cloud) OmitUnknownInstances(omit bool) {
	c.update(func() { c.omitUnknown = omit })
}

// checkDescribed returns the error of DescribeInstances for these ids, or nil.
func (c *Cloud) checkDescribed(v *view, ids []string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for zone, down := range c.zonesDown {
		inZone := func(m Instance) bool { return m.Zone == zone && slices.Contains(ids, m.ID) }
		if down && (len(ids) == 0 || slices.ContainsFunc(v.instances, inZone)) {
			// AWS documents the failure, but not its code.
			return &Error{http.StatusServiceUnavailable, "Unavailable", "The service is unavailable. Please try again shortly."}
		}
	}
	if c.omitUnknown {
		return nil
	}
	return noInstances(v.unknownIDs(ids))
}
