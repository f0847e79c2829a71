package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// read calls f for one endpoint after another, until a call succeeds. If an endpoint does not
// respond within 0.3 s, read also calls f for the next endpoint, in parallel. So f must not write.
// read also returns the URL of the endpoint that responded, so that the caller can use it for the
// next write.
func read[T any](ctx context.Context, c *Client, f func(context.Context, *endpoint) (T, error)) (T, string, error) {
	type result struct {
		value T
		url   string
		err   error
	}
	var none T
	urls := c.order()
	if len(urls) == 0 {
		return none, "", errNoEndpoints
	}
	actx, cancel := context.WithCancel(ctx)
	results := make(chan result, len(urls)) // buffered, so that no goroutine blocks
	running := 0
	defer func() { // wait for the other attempts, which end quickly because their context is canceled
		cancel()
		for ; running > 0; running-- {
			<-results
		}
	}()
	var errs []error
	stagger := time.NewTimer(0)
	defer stagger.Stop()
	for next := 0; next < len(urls) || running > 0; {
		var more <-chan time.Time
		if next < len(urls) {
			more = stagger.C
		}
		select {
		case <-more:
			url := urls[next]
			next++
			running++
			go func() {
				a := result{url: url}
				a.err = c.callEndpoint(actx, url, c.timing.call, func(ctx context.Context, e *endpoint) (err error) {
					a.value, err = f(ctx, e)
					return err
				})
				results <- a
			}()
			stagger.Reset(c.timing.stagger)
		case a := <-results:
			running--
			if a.err == nil {
				return a.value, a.url, nil
			}
			errs = append(errs, a.err)
			if ctx.Err() != nil {
				return none, "", joinErrors(errs)
			}
			stagger.Reset(0)
		}
	}
	return none, "", joinErrors(errs)
}

// write calls f for one endpoint after another, until a call succeeds. If prefer is set, write
// begins with that endpoint. It stops after an error that all other endpoints would return, too. f
// must be safe to repeat, because etcd may have applied a write although the response was lost.
func (c *Client) write(ctx context.Context, prefer string, f func(context.Context, *endpoint) error) error {
	urls := c.order()
	if i := slices.Index(urls, prefer); i > 0 {
		urls = slices.Insert(slices.Delete(urls, i, i+1), 0, prefer)
	}
	if len(urls) == 0 {
		return errNoEndpoints
	}
	var errs []error
	for _, url := range urls {
		err := c.callEndpoint(ctx, url, c.timing.call, f)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
		if ctx.Err() != nil || !othersMayDiffer(err) {
			break
		}
	}
	return joinErrors(errs)
}

func (c *Client) callEndpoint(ctx context.Context, url string, bound time.Duration, f func(context.Context, *endpoint) error) error {
	e, err := c.acquire(url)
	if err != nil {
		return err
	}
	defer c.release(e)
	err = e.do(ctx, bound, f)
	c.recordCall(e, err)
	return err
}

// endpointError is the error of one endpoint.
type endpointError struct {
	url string
	err error
}

func (e *endpointError) Error() string { return e.url + ": " + shortText(e.err) }
func (e *endpointError) Unwrap() error { return e.err }

// shortText returns the text of an error. If no connection could be opened, it returns only the
// cause, for example "connection refused", because gRPC's text has 200 characters.
func shortText(err error) string {
	text := err.Error()
	var st interface{ GRPCStatus() *status.Status }
	if !errors.As(err, &st) || st.GRPCStatus().Code() != codes.Unavailable {
		return text
	}
	if _, cause, found := strings.CutLast(text, "connect: "); found {
		return strings.Trim(cause, `"`)
	}
	return text
}

// joinErrors combines the errors of all attempts in one line.
func joinErrors(errs []error) error {
	if len(errs) == 1 {
		return errs[0]
	}
	return &attemptsError{errs}
}

// attemptsError contains the errors of all endpoints that were tried.
type attemptsError struct{ errs []error }

// Error returns each error once, after the URLs of its endpoints. For example, it returns
// "http://a:2379, http://b:2379: connection refused".
func (e *attemptsError) Error() string {
	var texts []string
	by := map[string][]string{}
	for _, err := range e.errs {
		text, url := err.Error(), ""
		if ee := (*endpointError)(nil); errors.As(err, &ee) && ee.Error() == text {
			text, url = shortText(ee.err), ee.url
		}
		if _, ok := by[text]; !ok {
			texts = append(texts, text)
			by[text] = nil
		}
		if url != "" {
			by[text] = append(by[text], url)
		}
	}
	for i, text := range texts {
		if urls := by[text]; len(urls) > 0 {
			texts[i] = strings.Join(urls, ", ") + ": " + text
		}
	}
	return strings.Join(texts, "; ")
}

func (e *attemptsError) Unwrap() []error { return e.errs }

var (
	errNoEndpoints = fmt.Errorf("no endpoint is known")
	errClosed      = errors.New("client is closed")
)
