package fleetcheck

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// EnableAuth turns on authentication in etcd. It first creates two users with the role root: the
// given user, and the user root, which etcd requires.
func EnableAuth(ctx context.Context, client *clientv3.Client, user, password string) error {
	if _, err := client.RoleAdd(ctx, "root"); err != nil {
		return err
	}
	for _, name := range []string{"root", user} {
		if _, err := client.UserAdd(ctx, name, password); err != nil {
			return err
		}
		if _, err := client.UserGrantRole(ctx, name, "root"); err != nil {
			return err
		}
	}
	_, err := client.AuthEnable(ctx)
	return err
}
