package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/aws/smithy-go"

	"github.com/quorumd/quorumd/agent/model"
)

var (
	// ErrNoGroup means that the instance belongs to no Auto Scaling group.
	ErrNoGroup = errors.New("instance is in no Auto Scaling group")
	// ErrNoActiveAction means that this instance does not wait for the hook. The hook was
	// completed, has timed out, or never started.
	ErrNoActiveAction = errors.New("no active lifecycle action")
	// ErrTagDiffers means that the group's tag contains the id of a different cluster.
	ErrTagDiffers = errors.New("tag has another value")
	// ErrNameInUse means that the DNS record has the addresses of another cluster that runs.
	ErrNameInUse = errors.New("another cluster uses this name")
	// ErrThrottled means that AWS limits the rate of calls, or still processes another change of
	// the same resource.
	ErrThrottled = errors.New("throttled")
	// ErrMalformed means that the response does not have the format that AWS documents.
	ErrMalformed = errors.New("malformed response")
)

// MissingPermission is the error of a call that IAM denied.
type MissingPermission struct {
	// Action is the permission that the instance's role lacks, as written in a policy:
	// "autoscaling:CompleteLifecycleAction".
	Action string
	// Err is AWS's own error.
	Err error
}

func (e *MissingPermission) Error() string {
	return fmt.Sprintf("missing permission %s: %v", e.Action, e.Err)
}

func (e *MissingPermission) Unwrap() error { return e.Err }

// ErrorKind describes an error in a few words, without AWS's own message. AWS's message contains a
// request id, so it differs each time.
func ErrorKind(err error) string {
	var missing *MissingPermission
	var api smithy.APIError
	switch {
	case errors.As(err, &missing):
		return "missing permission " + missing.Action
	case errors.Is(err, ErrNoGroup):
		return "the instance is in no Auto Scaling group"
	case errors.Is(err, ErrNameInUse):
		return ErrNameInUse.Error()
	case errors.Is(err, ErrThrottled):
		return "throttled"
	case errors.Is(err, ErrMalformed):
		return "malformed response"
	case errors.As(err, &api):
		return "AWS responds with " + api.ErrorCode()
	}
	return "no response"
}

// Permissions returns the IAM actions that [Client] needs by default, sorted. [Name]
// and [Parameter] need further permissions.
func Permissions() []string { return model.Permissions() }

// These are the possible results of an API call or a metadata request. The clients pass them to
// Observe.
const (
	ResultOK          = "ok"
	ResultNone        = "none"      // metadata does not have the value (404)
	ResultDenied      = "denied"    // missing permission
	ResultThrottled   = "throttled" // see ErrThrottled
	ResultRefused     = "refused"   // another error from AWS, for example ValidationError
	ResultServer      = "server"    // an internal error of AWS (5xx)
	ResultMalformed   = "malformed"
	ResultTimeout     = "timeout"     // the call timed out, or the caller canceled it
	ResultUnreachable = "unreachable" // no connection, no credentials
)

// throttleCodes are the error codes with which AWS tells the caller to wait. ResourceContention
// means that Auto Scaling is processing another change of this group.
var throttleCodes = map[string]bool{
	"Throttling": true, "ThrottlingException": true, "ThrottledException": true,
	"RequestThrottled": true, "RequestThrottledException": true, "TooManyRequestsException": true,
	"RequestLimitExceeded": true, "BandwidthLimitExceeded": true, "EC2ThrottledException": true,
	"SlowDown": true, "PriorRequestNotComplete": true,
	resourceContention: true, "ResourceContentionFault": true,
}

const resourceContention = "ResourceContention"

// classify returns the Result constant for an error. It also wraps the error, for example with
// [ErrThrottled]. action is the IAM action that the call needs.
func classify(action string, err error) (result string, classified error) {
	if err == nil {
		return ResultOK, nil
	}
	var api smithy.APIError
	if errors.As(err, &api) {
		if result, classified = classifyCode(action, api, err); result != "" {
			return result, classified
		}
	}
	var httpError interface{ HTTPStatusCode() int }
	var unreadable *smithy.DeserializationError
	var network net.Error
	switch {
	case errors.Is(err, ErrMalformed):
		return ResultMalformed, err
	case errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) ||
		errors.As(err, &network) && network.Timeout():
		return ResultTimeout, err
	case errors.As(err, &httpError) && httpError.HTTPStatusCode() >= 500:
		return ResultServer, err
	case errors.As(err, &unreadable):
		return ResultMalformed, fmt.Errorf("%w: %w", ErrMalformed, err)
	case api != nil:
		return ResultRefused, err
	}
	return ResultUnreachable, err
}

// classifyCode classifies an error by AWS's error code. For most codes it returns "", and classify
// decides.
func classifyCode(action string, api smithy.APIError, err error) (result string, classified error) {
	switch code := api.ErrorCode(); {
	case throttleCodes[code]:
		return ResultThrottled, fmt.Errorf("%w: %w", ErrThrottled, err)
	case code == "AccessDenied" || code == "AccessDeniedException" || code == "UnauthorizedOperation":
		return ResultDenied, &MissingPermission{Action: action, Err: err}
	case noActiveAction(api):
		return ResultRefused, fmt.Errorf("%w: %w", ErrNoActiveAction, err)
	}
	return "", nil
}

// noActiveAction reports whether the error means that the instance does not wait for the hook. The
// code ValidationError has many causes, so only the message identifies this cause.
func noActiveAction(api smithy.APIError) bool {
	return api.ErrorCode() == "ValidationError" && strings.Contains(api.ErrorMessage(), "No active Lifecycle Action found")
}

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrMalformed}, args...)...)
}

// Permission returns e.Action. Packages that do not import package lifecycle call this method
// through an interface.
func (e *MissingPermission) Permission() string { return e.Action }
