package etcd

import (
	"context"
	"errors"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

// downgradeEvery is how often the agent requests the state of a downgrade from a member with etcd 3.5.
const downgradeEvery = time.Minute

// downgradeEnabled reports whether a member knows of an enabled downgrade. The status of etcd 3.5 lacks
// that, so the agent lets such a member validate a downgrade, which changes nothing. With
// authentication, newer releases of 3.5 allow that only to the role root.
func (c *Client) downgradeEnabled(ctx context.Context, e *endpoint, st *clientv3.StatusResponse, serves bool) bool {
	if c.cfg.Group != model.MembersGroup || !serves || !strings.HasPrefix(st.Version, "3.5.") {
		return st.DowngradeInfo.GetEnabled()
	}
	return e.downgrade.get(downgradeEvery, func() (bool, error) {
		_, err := e.maint.Downgrade(ctx, clientv3.DowngradeValidate, "3.4")
		if errors.Is(err, rpctypes.ErrDowngradeInProcess) {
			return true, nil
		}
		return false, err
	})
}
