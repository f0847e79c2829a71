package fleetcheck

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// Gateway is a client of etcd's HTTP gateway. It opens a connection for each request, and sends no header
// Accept, because with that header etcd ignores the name in the gateway's own certificate.
type Gateway struct {
	URL string
	// TLS has a certificate without a common name.
	TLS *tls.Config
}

// Post returns the body of a response with the status 200, or else an error with etcd's message. The token can be "".
func (g Gateway) Post(ctx context.Context, path, token, body string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, g.URL+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	if token != "" {
		req.Header.Set("Authorization", token)
	}
	resp, err := (&http.Transport{TLSClientConfig: g.TLS, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", path, resp.Status, text)
	}
	return string(text), err
}

// ErrGatewayOpen reports that the gateway has served a request without a login.
var ErrGatewayOpen = errors.New("the gateway serves a request without a login")

// NeedsLogin returns nil if the gateway serves a read, a write and the list of users to a user with the role root,
// and refuses each of them without a login.
func (g Gateway) NeedsLogin(ctx context.Context, user, password string) error {
	text, err := g.Post(ctx, "/v3/auth/authenticate", "", fmt.Sprintf(`{"name": %q, "password": %q}`, user, password))
	if err != nil {
		return err
	}
	var login struct{ Token string }
	if err := json.Unmarshal([]byte(text), &login); err != nil {
		return err
	}
	const key = `{"key": "Z2F0ZXdheQ=="}`
	for _, r := range []struct{ path, body, refusal string }{
		{"/v3/kv/range", key, "permission denied"}, {"/v3/kv/put", key, "permission denied"}, {"/v3/auth/user/list", "{}", "user name is empty"},
	} {
		if _, err := g.Post(ctx, r.path, login.Token, r.body); err != nil {
			return fmt.Errorf("with a login: %w", err)
		}
		if text, err := g.Post(ctx, r.path, "", r.body); err == nil {
			return fmt.Errorf("%w: %s: %s", ErrGatewayOpen, r.path, text)
		} else if !strings.Contains(err.Error(), r.refusal) {
			return fmt.Errorf("without a login, want %q: %w", r.refusal, err)
		}
	}
	return nil
}
