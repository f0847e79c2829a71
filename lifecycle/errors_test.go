package lifecycle

import (
	"context"
	"fmt"
	"testing"

	"github.com/aws/smithy-go"
)

func TestErrorKind(t *testing.T) {
	for want, err := range map[string]error{
		"no response": context.DeadlineExceeded,
		"throttled":   &smithy.GenericAPIError{Code: "RequestLimitExceeded"},
		"missing permission ec2:DescribeInstances": &smithy.GenericAPIError{Code: "UnauthorizedOperation"},
		"AWS responds with AuthFailure":            &smithy.GenericAPIError{Code: "AuthFailure", Message: "request 1234"},
	} {
		_, classified := classify("ec2:DescribeInstances", err)
		if got := ErrorKind(fmt.Errorf("read instances: %w", classified)); got != want {
			t.Errorf("ErrorKind(%v) = %q, want %q", err, got, want)
		}
	}
}
