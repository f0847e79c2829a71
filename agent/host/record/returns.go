package record

import (
	"encoding/json"

	"github.com/quorumd/quorumd/agent/model"
)

// returnsFile keeps the wait after a voter's absence while all agents restart, as they do for each new quorumd.yaml.
const returnsFile = "returns.json"

// LoadReturns reads what SaveReturns has saved. The result is nil if the file is missing or damaged.
func (s Store) LoadReturns() (all []model.Return) {
	if data, err := s.read(returnsFile); err != nil || json.Unmarshal(data, &all) != nil {
		return nil
	}
	return all
}

// SaveReturns replaces the saved list.
func (s Store) SaveReturns(all []model.Return) error { return s.writeJSON(returnsFile, all) }
