package backup

import (
	"context"
	"errors"

	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// forOtherServers changes the SDK's requests to the form that other clients of S3 send. Google Cloud Storage adds to the
// header Accept-Encoding before it checks the signature, so the signature must not cover that header. No server needs
// the parameter x-id, and some refuse it.
func forOtherServers(stack *middleware.Stack) error {
	const encoding, signing = "Accept-Encoding", "Signing"
	before := changeRequest("BeforeSigning", func(r *smithyhttp.Request) {
		r.Header.Del(encoding)
		query := r.URL.Query()
		query.Del("x-id")
		r.URL.RawQuery = query.Encode()
	})
	// Without the header, Go would ask for gzip, and unpack the response.
	after := changeRequest("AfterSigning", func(r *smithyhttp.Request) { r.Header.Set(encoding, "identity") })
	return errors.Join(stack.Finalize.Insert(before, signing, middleware.Before), stack.Finalize.Insert(after, signing, middleware.After))
}

func changeRequest(id string, change func(*smithyhttp.Request)) middleware.FinalizeMiddleware {
	return middleware.FinalizeMiddlewareFunc(id, func(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (middleware.FinalizeOutput, middleware.Metadata, error) {
		if r, ok := in.Request.(*smithyhttp.Request); ok {
			change(r)
		}
		return next.HandleFinalize(ctx, in)
	})
}
