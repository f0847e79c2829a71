package upload

import (
	"context"

	"github.com/quorumd/quorumd/agent/model"
)

// Renew uploads a snapshot although none is due, and writes the record of the cluster again.
func (b *Backups) Renew(ctx context.Context) error {
	v := b.Agent.View()
	db, err := b.Client.Database(ctx, v.MemberURL())
	if err != nil {
		return err
	}
	s, err := b.renew(ctx, db.Cluster, db.Size)
	if err == nil {
		b.Report(ctx, s)
	}
	return err
}

// HashInTurn returns the members' hash at a revision, while no agent with another store asks for one. Two such
// requests at once could stall a majority. hashing gets the beginning and the end.
func (b *Backups) HashInTurn(ctx context.Context, cluster model.ClusterID, revision int64, hashing func(bool)) (model.AgreedHash, error) {
	v := b.Agent.View()
	db, _ := b.Client.Database(ctx, v.MemberURL()) // without the size, the wait is only shorter
	defer b.awaitTurn(ctx, db.Size)()
	hashing(true)
	defer hashing(false)
	return b.Client.AgreedHash(ctx, cluster, revision)
}
