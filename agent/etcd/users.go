package etcd

import (
	"context"
	"fmt"

	"github.com/quorumd/quorumd/agent/model"
)

// Users reads the state of etcd's users from the member at a client URL. A later snapshot of that
// member contains at least this state. Users needs a quorum, and adds an entry to etcd's log.
func (c *Client) Users(ctx context.Context, clientURL string) (users model.Users, err error) {
	err = c.callMember(ctx, clientURL, c.timing.call, func(ctx context.Context, e *endpoint) error {
		st, err := e.cl.AuthStatus(ctx)
		if err == nil {
			users = model.Users{Revision: st.AuthRevision, Enabled: st.Enabled}
		}
		return err
	})
	if err != nil {
		return model.Users{}, fmt.Errorf("read the revision of etcd's users: %w", err)
	}
	return users, nil
}
