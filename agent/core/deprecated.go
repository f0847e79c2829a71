package core

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// ActionEnded is like [Core.EndAction] for a result that is only text.
//
// Deprecated: Use [Core.EndAction], because a recovery needs results with their types.
func (c *Core) ActionEnded(end time.Time, detail string, err error, lock model.Lock) (model.Outcome, model.Sources) {
	return c.EndAction(end, model.Note(detail), err, lock)
}
