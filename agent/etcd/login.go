package etcd

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/singleflight"
)

// login manages the authentication token of one connection. It logs in only after etcd has refused
// a call without a token. So clusters without authentication need no password. And a member without
// quorum, which cannot check passwords, can still respond to requests that need no token.
type login struct {
	user     string
	password *password
	// loginElsewhere logs in to another member and returns the token.
	loginElsewhere func(context.Context) (string, error)
	tasks          *sync.WaitGroup // running logins; Close waits for them

	one singleflight.Group // allows one login at a time

	mu    sync.Mutex
	token string
	// replaced is when a timeout last caused a login.
	replaced time.Time
}

// loginWithin is the timeout of a login. It is long, because many clients log in at the same time
// after a member has failed, and etcd needs 0.1 s of CPU time to check each password.
const loginWithin = 15 * time.Second

// replaceEvery limits the logins after timeouts, because an overloaded member also causes timeouts.
const replaceEvery = 30 * time.Second

// needsToken reports whether an error means that the call needs a new token.
func (l *login) needsToken(err error) bool {
	if errors.Is(err, rpctypes.ErrPermissionDenied) || errors.Is(err, rpctypes.ErrUserNotFound) {
		// Without a token, etcd takes the name in a certificate for the user. With a token, the error means that
		// the user has no permission, so a login would not help.
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.token == ""
	}
	return errors.Is(err, rpctypes.ErrUserEmpty) || errors.Is(err, rpctypes.ErrInvalidAuthToken) ||
		errors.Is(err, rpctypes.ErrAuthOldRevision)
}

// loginsPerCall limits the logins of one call.
const loginsPerCall = 4

// repeat logs in, and repeats a call that etcd has refused with the token used. It does so again if someone
// has changed a user or a role in the meantime, as a script does several times in a row.
func (l *login) repeat(ctx context.Context, used string, cl *clientv3.Client, call func() error) (err error) {
	for range loginsPerCall {
		l.forget(used)
		if err = l.renew(ctx, used, cl); err != nil {
			return err
		}
		used = l.current()
		if err = call(); !errors.Is(err, rpctypes.ErrAuthOldRevision) {
			break
		}
	}
	return err
}

// renew gets a new token, unless another call has already got one. All callers wait for the same
// login. If they time out, the login continues, so that the next call finds the token. A new login
// for each call could overload etcd.
func (l *login) renew(ctx context.Context, used string, cl *clientv3.Client) error {
	if token := l.current(); token != used && token != "" {
		return nil
	}
	ended := make(chan error, 1)
	l.tasks.Go(func() { ended <- l.logInOnce(ctx, cl) })
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return &InconclusiveError{Err: fmt.Errorf("log in as %s: %w", l.user, context.Cause(ctx))}
	}
}

// replace begins a login after a call with the token used has timed out. etcd's default tokens end
// with a raft index, and etcd responds only when it has applied this index. So if a restore has
// lowered the index, etcd never refuses the old token.
//
// The old token stays in use until the login succeeds, because a cluster without quorum also causes
// timeouts. Such a cluster accepts the old token, but no login.
func (l *login) replace(ctx context.Context, used string, cl *clientv3.Client) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if used == "" || used != l.token || time.Since(l.replaced) < replaceEvery {
		return
	}
	l.replaced = time.Now()
	l.tasks.Go(func() { _ = l.logInOnce(ctx, cl) }) // ignore the error, because the call has returned its own
}

// logInOnce logs in, or waits for a running login. It continues after ctx has ended.
func (l *login) logInOnce(ctx context.Context, cl *clientv3.Client) error {
	_, err, _ := l.one.Do("", func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), loginWithin)
		defer cancel()
		return nil, l.logIn(ctx, cl)
	})
	return err
}

// logIn gets a token. A learner cannot check passwords, so logIn gets the learner's token from
// another member.
func (l *login) logIn(ctx context.Context, cl *clientv3.Client) error {
	err := l.renewHere(ctx, cl)
	if err == nil || !notForLearner(err) {
		return err
	}
	token, err := l.loginElsewhere(ctx)
	if err != nil {
		return &InconclusiveError{Err: fmt.Errorf("log in as %s for a learner, through another member: %w", l.user, err)}
	}
	l.set(token)
	return nil
}

// renewHere logs in to this member. All its errors are inconclusive, because they do not show
// whether the password is wrong or the cluster has lost quorum.
func (l *login) renewHere(ctx context.Context, cl *clientv3.Client) error {
	words, err := l.password.read()
	if err != nil {
		return &InconclusiveError{Err: err}
	}
	ctx = context.WithValue(ctx, withoutToken{}, true)
	var resp *clientv3.AuthenticateResponse
	for _, word := range words {
		if resp, err = cl.Authenticate(ctx, l.user, word); !errors.Is(err, rpctypes.ErrAuthFailed) {
			break
		}
	}
	if errors.Is(err, rpctypes.ErrAuthFailed) {
		return &InconclusiveError{Err: fmt.Errorf("log in as %s with %s: %w", l.user, l.password.describe(words[0]), err)}
	}
	if errors.Is(err, rpctypes.ErrAuthNotEnabled) {
		l.set("")
		return nil
	}
	if err != nil {
		return &InconclusiveError{Err: fmt.Errorf("log in as %s: %w", l.user, err)}
	}
	l.set(resp.Token)
	return nil
}

// tokenFromOthers logs in to any member except the learner at learnerURL, and returns the token.
func (c *Client) tokenFromOthers(ctx context.Context, learnerURL string) (string, error) {
	var errs []error
	for _, url := range c.order() {
		if url == learnerURL {
			continue
		}
		e, err := c.acquire(url)
		if err != nil {
			return "", err
		}
		// Limit the time for each member, so that time remains for the next one.
		bctx, cancel := context.WithTimeout(ctx, c.timing.probe/2)
		err = e.login.renew(bctx, e.login.current(), e.cl)
		cancel()
		c.release(e)
		if err == nil {
			return e.login.current(), nil
		}
		errs = append(errs, &endpointError{url, err})
	}
	if errs == nil {
		return "", errNoEndpoints
	}
	return "", joinErrors(errs)
}

// LoggedIn reports whether the client has a token, which it gets only while authentication is on.
func (c *Client) LoggedIn() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.pool {
		if e.login != nil && e.login.current() != "" {
			return true
		}
	}
	return false
}

func (l *login) current() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.token
}

func (l *login) set(token string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.token = token
}

// forget drops a token that etcd has refused, so that calls that need no token work again.
func (l *login) forget(refused string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.token == refused {
		l.token = ""
	}
}

// withoutToken marks the context of a login. etcd refuses every call with an invalid token, even a
// login.
type withoutToken struct{}

// GetRequestMetadata implements gRPC's credentials.PerRPCCredentials. It adds the token to each
// call, if there is one.
func (l *login) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	if token := l.current(); token != "" && ctx.Value(withoutToken{}) == nil {
		return map[string]string{rpctypes.TokenFieldNameGRPC: token}, nil
	}
	return nil, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials. It returns false, because
// operators can use etcd's authentication without TLS.
func (l *login) RequireTransportSecurity() bool { return false }
