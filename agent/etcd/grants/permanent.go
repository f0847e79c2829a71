package grants

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// isPermanent reports whether etcd or the agents need this user, so that no revocation can delete it.
func (c Cluster) isPermanent(name string) bool {
	return name == root || slices.Contains(c.Agents, name)
}

func onlyNewCA(name string) string {
	return fmt.Sprintf("A certificate for %s cannot be revoked. Until it expires, only a new CA ends its access ('quorumd ca replace').", name)
}

// CheckForget returns a [model.Refusal] if the saved certificate is all that shows a name with full access in the list.
func (c Cluster) CheckForget(ctx context.Context, name string) error {
	if !c.isPermanent(name) {
		return nil
	}
	all, err := c.Etcd.Certificates(ctx)
	for _, one := range all {
		if one.Name == name && !one.Gateway && one.Expires.After(time.Now()) {
			return refuse("%s stays in 'quorumd access list', because its certificate has full access until %s\n%s", name, one.Expires.UTC().Format(time.DateOnly), onlyNewCA(name))
		}
	}
	return err
}
