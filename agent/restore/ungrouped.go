package restore

import (
	"maps"
	"slices"

	"github.com/quorumd/quorumd/agent/internal/mistakes"
	"github.com/quorumd/quorumd/agent/model"
)

// LateDeletions are deletions in a cluster that are not grouped, because their times are only estimates.
type LateDeletions struct {
	mistakes.Series
	Cluster model.ClusterID
}

// Ungrouped sums up such deletions in the result of [Mistakes].
func Ungrouped(all []Mistake) (found []LateDeletions) {
	byCluster := map[model.ClusterID][]mistakes.Mistake{}
	for _, m := range all {
		byCluster[m.Cluster] = append(byCluster[m.Cluster], m.Mistake)
	}
	for _, id := range slices.Sorted(maps.Keys(byCluster)) {
		for _, s := range mistakes.Ungrouped(byCluster[id]) {
			found = append(found, LateDeletions{s, id})
		}
	}
	return found
}
