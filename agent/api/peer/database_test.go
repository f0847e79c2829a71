package peer

import (
	"math"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
)

func TestDatabase(t *testing.T) {
	v := view()
	v.Members.Value.Members = []model.Member{{ID: 1}, {ID: 2}, {ID: 3}}
	v.Health = map[model.MemberID]model.Fact[model.Health]{
		1: {Value: model.Health{DBSize: 10, DBInUse: 9, Quota: 50}}, 2: {Value: model.Health{DBSize: 20, DBInUse: 8, Quota: math.MaxInt64}}, 4: {Value: model.Health{DBSize: 99}}}
	s := FromPass(v, decision(), Identity{})
	if got := s.ForStrangers().Database; got == nil || *got != (Database{Size: 20, InUse: 8, Quota: 50}) {
		t.Errorf("got %+v, want the largest file of a member, and the lowest quota", got)
	}
}
