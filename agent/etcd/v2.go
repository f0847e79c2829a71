package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// v2Every is how often the agent requests the v2 keys of a member with etcd 3.5.
const v2Every = time.Minute

// hasV2Keys reports whether a member serves keys with the v2 API, which only etcd 3.5 has. It is not
// enough that the API is on, because many units turn it on for clusters that never use it.
func (c *Client) hasV2Keys(ctx context.Context, e *endpoint, version string) bool {
	if c.cfg.Group != model.MembersGroup || !strings.HasPrefix(version, "3.5.") {
		return false
	}
	return e.v2Keys.get(v2Every, func() (bool, error) { return c.requestV2Keys(ctx, e.url) })
}

// requestV2Keys reports whether the root directory of a member's v2 API has an entry.
func (c *Client) requestV2Keys(ctx context.Context, clientURL string) (bool, error) {
	resp, err := c.httpGet(ctx, clientURL, "/v2/keys")
	if err != nil {
		return false, err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
		return listsNodes(io.LimitReader(resp.Body, 4096))
	case http.StatusNotFound: // the API is off
		return false, nil
	case http.StatusUnauthorized: // the API has its own users, which no snapshot has either
		return true, nil
	}
	return false, errors.New(resp.Status)
}

// listsNodes reports whether a directory of the v2 API has the field nodes, which etcd omits if the
// directory is empty. It stops there, because the values that follow can be large.
func listsNodes(r io.Reader) (bool, error) {
	for d := json.NewDecoder(r); ; {
		switch token, err := d.Token(); {
		case errors.Is(err, io.EOF):
			return false, nil
		case err != nil:
			return false, err
		case token == "nodes":
			return true, nil
		}
	}
}
