package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/ssm/types"
)

// The values of the parameter of a [CAState]. After caUnused comes the time at which an agent was about to create the CA.
const (
	caUnused = "unused since "
	caUsed   = "used"
)

// caCreatedWithin is how far that time can be from the CA's own, because several agents create the CA at once.
const caCreatedWithin = 10 * time.Minute

// CAState tells the CA of a failed first attempt from that of a cluster. Only the value "unused" proves anything, so
// a CA counts as used if the parameter is missing, or if the role may not read it.
type CAState struct {
	p *Parameter
	// sawUnused reports whether this process has ever read that value.
	sawUnused atomic.Bool
}

// CAState returns the client for the parameter with this name.
func (c *Client) CAState(name string) *CAState { return &CAState{p: c.Parameter(name, "")} }

// MarkUnused must be called only just before the CA is created. It needs the same permissions as MarkUsed, so a role
// that could not take the mark back never sets it.
func (s *CAState) MarkUnused(ctx context.Context, now time.Time) error {
	if _, err := s.read(ctx); err != nil {
		return err
	}
	return s.write(ctx, caUnused+now.UTC().Format(time.RFC3339))
}

// IsUnused reports whether no etcd has started with the CA that was created at this time.
func (s *CAState) IsUnused(ctx context.Context, created time.Time) (bool, error) {
	value, err := s.read(ctx)
	if err != nil {
		return false, s.unlessDenied(err)
	}
	marked, err := time.Parse(caUnused+time.RFC3339, value)
	return err == nil && marked.Sub(created).Abs() <= caCreatedWithin, nil
}

// MarkUsed takes back the mark of MarkUnused, if there is one. If it fails, etcd must not start.
func (s *CAState) MarkUsed(ctx context.Context) error {
	value, err := s.read(ctx)
	if err != nil || !strings.HasPrefix(value, caUnused) {
		return s.unlessDenied(err)
	}
	if err = s.write(ctx, caUsed); err != nil {
		// All first members write at once, and SSM refuses a write while it processes another one.
		if value, _ := s.read(ctx); value == caUsed {
			return nil
		}
	}
	return err
}

// unlessDenied returns nil for the error of a role that has no permissions for this parameter.
func (s *CAState) unlessDenied(err error) error {
	if errors.As(err, new(*MissingPermission)) && !s.sawUnused.Load() {
		return nil
	}
	return err
}

// read returns "" if the parameter does not exist.
func (s *CAState) read(ctx context.Context) (string, error) {
	got, err := s.p.get(ctx, false)
	switch {
	case hasCode(err, "ParameterNotFound"):
		return "", nil
	case err != nil:
		return "", fmt.Errorf("read SSM parameter %s: %w", s.p.name, err)
	case strings.HasPrefix(*got.Value, caUnused):
		s.sawUnused.Store(true)
	}
	return *got.Value, nil
}

func (s *CAState) write(ctx context.Context, value string) error {
	if _, err := s.p.put(ctx, &ssm.PutParameterInput{Value: &value, Type: types.ParameterTypeString, Overwrite: aws.Bool(true)}); err != nil {
		return fmt.Errorf("write SSM parameter %s: %w", s.p.name, err)
	}
	return nil
}
