package fakeaws

import (
	"fmt"
	"net/http"
	"slices"
	"time"
)

// FaultKind is the type of a Fault.
type FaultKind string

const (
	Outage       FaultKind = "outage"        // status 500, or Fault.Status
	Throttling   FaultKind = "throttling"    // error Throttling (EC2: RequestLimitExceeded, metadata: status 429)
	AccessDenied FaultKind = "access-denied" // error AccessDenied (EC2: UnauthorizedOperation, metadata: status 403)
	Malformed    FaultKind = "malformed"     // status 200 with an incomplete body
	Cut          FaultKind = "cut"           // the connection is closed without a response, and the call has no effect
	LostAnswer   FaultKind = "lost-answer"   // the call takes effect, but the connection is closed without a response
	Delay        FaultKind = "delay"         // the call succeeds after Fault.Latency
)

// Fault is an error or delay for all requests that it matches.
type Fault struct {
	ID       string // set by AddFault
	Kind     FaultKind
	Service  string        // autoscaling, ec2, route53, ssm or imds; "" matches all services
	Action   string        // API action, for imds a prefix of the path; "" matches all actions
	Instance string        // the calling instance; "" matches all callers
	Status   int           // for an outage: 500 (default) or 503
	Latency  time.Duration // delay of the response, on the Cloud's clock
	Times    int           // number of requests after which the fault ends; 0 means no limit
}

// AddFault activates a fault and returns its id. If several faults match a request, the response
// has the error of the first fault whose kind is not Delay. The delay is the sum of this fault's
// latency and the latencies of all matching Delay faults.
func (c *Cloud) AddFault(f Fault) (id string, err error) {
	switch f.Kind {
	case Outage, Throttling, AccessDenied, Malformed, Cut, LostAnswer, Delay:
	default:
		return "", fmt.Errorf("unknown fault %q", f.Kind)
	}
	if f.Status == 0 {
		f.Status = http.StatusInternalServerError
	}
	if f.Status < 400 || f.Status > 599 || f.Latency < 0 || f.Times < 0 {
		return "", fmt.Errorf("invalid fault %s: status %d must be between 400 and 599, and latency %s and times %d must not be negative", f.Kind, f.Status, f.Latency, f.Times)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faultSeq++
	f.ID = fmt.Sprintf("fault-%d", c.faultSeq)
	c.faults = append(c.faults, &f)
	return f.ID, nil
}

// RemoveFault removes a fault and reports whether it existed.
func (c *Cloud) RemoveFault(id string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := len(c.faults)
	c.faults = slices.DeleteFunc(c.faults, func(f *Fault) bool { return f.ID == id })
	return len(c.faults) < n
}

// ClearFaults removes all faults. It does not change the staleness.
func (c *Cloud) ClearFaults() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults = nil
}

// Faults returns the active faults.
func (c *Cloud) Faults() []Fault {
	c.mu.Lock()
	defer c.mu.Unlock()
	fs := []Fault{}
	for _, f := range c.faults {
		fs = append(fs, *f)
	}
	return fs
}

// fault returns the fault that determines the response to a request, or nil if the request
// succeeds. It also returns the total delay of the response, see AddFault.
func (c *Cloud) fault(matches func(*Fault) bool) (decisive *Fault, delay time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults = slices.DeleteFunc(c.faults, func(f *Fault) bool {
		if !matches(f) || (decisive != nil && f.Kind != Delay) {
			return false
		}
		delay += f.Latency
		if f.Kind != Delay {
			decisive = f
		}
		if f.Times == 0 {
			return false
		}
		f.Times--
		return f.Times == 0
	})
	if decisive != nil {
		f := *decisive
		decisive = &f
	}
	return decisive, delay
}

// apiError returns the error that a fault causes in an API call. It returns nil if the fault is not
// an API error, for example a Delay.
func (f *Fault) apiError(service, action string) *Error {
	ec2 := service == serviceEC2
	switch f.Kind {
	case Outage:
		if f.Status == http.StatusServiceUnavailable {
			code := "ServiceUnavailable"
			if ec2 {
				code = "Unavailable"
			}
			return &Error{f.Status, code, "The server is overloaded and can't handle the request."}
		}
		code := "InternalFailure"
		if ec2 {
			code = "InternalError"
		}
		return &Error{f.Status, code, "An internal error has occurred"}
	case Throttling:
		if ec2 {
			return &Error{http.StatusServiceUnavailable, "RequestLimitExceeded", "Request limit exceeded."}
		}
		return &Error{http.StatusBadRequest, "Throttling", "Rate exceeded"}
	case AccessDenied:
		if ec2 {
			return &Error{http.StatusForbidden, "UnauthorizedOperation",
				"You are not authorized to perform this operation."}
		}
		return &Error{http.StatusForbidden, "AccessDenied",
			"User is not authorized to perform: " + service + ":" + action + " because no identity-based policy allows the action"}
	}
	return nil
}

// metadataAnswer returns the response of a fault to a request for metadata. If the status is 0, the
// connection is closed without a response.
func (f *Fault) metadataAnswer() (status int, body string) {
	switch f.Kind {
	case Outage:
		return f.Status, "fault injected\n"
	case Throttling:
		return http.StatusTooManyRequests, "fault injected\n"
	case AccessDenied:
		return http.StatusForbidden, "fault injected\n"
	case Malformed:
		return http.StatusOK, "\x00<html"
	}
	return 0, ""
}
