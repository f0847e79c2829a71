package backuprules

import (
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

const every = 15 * time.Minute

var now = time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)

func ago(d time.Duration) time.Time { return now.Add(-d) }

// table has the result of a rule and the wanted one, for each case.
type table[T comparable] map[string]struct{ got, want T }

func (cases table[T]) check(t *testing.T) {
	t.Helper()
	for name, c := range cases {
		if c.got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, c.got, c.want)
		}
	}
}

func TestIsDue(t *testing.T) {
	recent, old := ago(every-1), ago(every)
	table[bool]{
		"changed, within the interval": {IsDue(recent, false, now, every), false},
		"changed, after the interval":  {IsDue(old, false, now, every), true},
		"made just now":                {IsDue(now, false, now, every), false},
		"unchanged for almost a day":   {IsDue(ago(24*time.Hour-1), true, now, every), false},
		"unchanged for a day":          {IsDue(ago(24*time.Hour), true, now, every), true},
		"interval of more than a day":  {IsDue(ago(24*time.Hour), false, now, 48*time.Hour), true},
		"from the future":              {IsDue(ago(-1), true, now, every), true},
		"unread, for the first time":   {IsDueUnread(nil, now, every), true},
		"unread, within the interval":  {IsDueUnread(&recent, now, every), false},
		"unread, after the interval":   {IsDueUnread(&old, now, every), true},
	}.check(t)
}

func TestUnchanged(t *testing.T) {
	users := model.Users{Revision: 2}
	b := Backup{Revision: 5, Users: users}
	table[bool]{
		"same keys and users":  {b.Unchanged(5, users), true},
		"higher revision":      {b.Unchanged(6, users), false},
		"lower revision":       {b.Unchanged(4, users), false},
		"other users":          {b.Unchanged(5, model.Users{Revision: 3}), false},
		"users unknown to all": {Backup{Revision: 5}.Unchanged(5, model.Users{}), false},
	}.check(t)
}

func TestPredecessor(t *testing.T) {
	marked := []string{"newer", "older"}
	table[string]{
		"no mark":                  {Predecessor("good", nil, false), "good"},
		"only the next is marked":  {Predecessor("good", nil, true), "good"},
		"the next ends the marks":  {Predecessor("good", marked, false), ""},
		"the next is marked again": {Predecessor("good", marked, true), "newer"},
	}.check(t)
}

func TestKnown(t *testing.T) {
	began, old := ago(time.Second), ago(time.Hour)
	table[model.KnownBackup]{
		"changed":         {Known(1, old, false, began, now), model.KnownBackup{Cluster: 1, Taken: old, Current: old}},
		"unchanged":       {Known(1, old, true, began, now), model.KnownBackup{Cluster: 1, Taken: old, Current: began}},
		"from the future": {Known(1, ago(-time.Hour), false, began, now), model.KnownBackup{Cluster: 1, Taken: now, Current: now}},
	}.check(t)
}

func TestPurpose(t *testing.T) {
	table[Purpose]{
		"rescued and terminating": {NextPurpose(true, true), LastData},
		"only rescued":            {NextPurpose(true, false), Regular},
		"only terminating":        {NextPurpose(false, true), Regular},
	}.check(t)
	table[model.DiskUse]{
		"regular":            {Regular.DiskUse(), model.ExtraFile},
		"last data":          {LastData.DiskUse(), model.EssentialFile},
		"instead of the log": {InsteadOfLog.DiskUse(), model.EssentialFile},
	}.check(t)
}

func TestDifferentData(t *testing.T) {
	table[bool]{
		"wrong data refuses a regular snapshot":    {Regular.Refuses(model.DataWrong), true},
		"wrong data refuses one instead of a log":  {InsteadOfLog.Refuses(model.DataWrong), true},
		"wrong data refuses the last snapshot":     {LastData.Refuses(model.DataWrong), false},
		"disputed data refuses a regular snapshot": {Regular.Refuses(model.DataDisputed), false},
		"equal data uploads the log":               {UploadsLog(model.DataEqual), true},
		"disputed data uploads the log":            {UploadsLog(model.DataDisputed), true},
		"wrong data uploads the log":               {UploadsLog(model.DataWrong), false},
	}.check(t)
}

// ranges returns the newest range, and one like it that another range has replaced before its last entry.
func ranges() (newest, replaced Range) {
	end := model.LogPoint{Term: 2, Index: 200, Revision: 50, Time: ago(10 * time.Minute)}
	newest = Range{Began: ago(time.Hour), First: 100, End: end, Mark: end}
	replaced = newest
	replaced.Replaced = ago(20 * time.Minute)
	return newest, replaced
}

func TestIsBase(t *testing.T) {
	r, replaced := ranges()
	table[bool]{
		"just before the first entry":     {r.IsBase(Backup{Time: r.Began, Index: 99}), true},
		"one entry is missing":            {r.IsBase(Backup{Time: r.Began, Index: 98}), false},
		"after the last entry":            {r.IsBase(Backup{Time: now, Index: 300}), true},
		"older than the range":            {r.IsBase(Backup{Time: r.Began.Add(-1), Index: 150}), false},
		"unknown index":                   {Range{First: 1}.IsBase(Backup{Time: now}), false},
		"marked":                          {r.IsBase(Backup{Time: now, Index: 150, Marked: true}), false},
		"final":                           {r.IsBase(Backup{Time: now, Index: 150, Final: true}), false},
		"of a stopped member":             {r.IsBase(Backup{Time: now, Index: 150, Term: 2}), false},
		"before the next range":           {replaced.IsBase(Backup{Time: ago(30 * time.Minute), Index: 150}), true},
		"while both ranges had uploads":   {replaced.IsBase(Backup{Time: r.End.Time, Index: 150}), true},
		"when only the next one had them": {replaced.IsBase(Backup{Time: r.End.Time.Add(1), Index: 150}), false},
	}.check(t)
}

func TestExtends(t *testing.T) {
	r, replaced := ranges()
	var none Range
	table[bool]{
		"a later mark":                      {r.Extends(Backup{Time: now, Index: 199}, none), true},
		"no later mark":                     {r.Extends(Backup{Time: now, Index: 200}, none), false},
		"no more than the best range":       {r.Extends(Backup{Time: now, Index: 199}, r), false},
		"a higher term":                     {r.Extends(Backup{Time: now, Index: 250, Term: 1}, none), true},
		"the same term":                     {r.Extends(Backup{Time: now, Index: 250, Term: 2}, none), false},
		"a final backup":                    {r.Extends(Backup{Time: now, Index: 150, Final: true}, none), false},
		"an unknown index":                  {r.Extends(Backup{Time: now}, none), false},
		"a clock that was behind":           {r.Extends(Backup{Time: ago(2 * time.Hour), Index: 100}, none), true},
		"a backup before the range":         {r.Extends(Backup{Time: ago(2 * time.Hour), Index: 99}, none), false},
		"a backup of the following history": {replaced.Extends(Backup{Time: now, Index: 150}, none), false},
	}.check(t)
}

func TestAtStart(t *testing.T) {
	r, _ := ranges()
	table[Cause]{
		"no range":             {AtStart(Range{}, now), NoRange},
		"an earlier beginning": {AtStart(r, now), NoCause},
		"begun just now":       {AtStart(r, r.Began), NoCause},
		"a later beginning":    {AtStart(r, r.Began.Add(-1)), FutureRange},
	}.check(t)
}

func TestAfterFailure(t *testing.T) {
	type step struct {
		at      time.Duration
		failure Failure
		end     string
		want    Cause
	}
	first := step{0, EntryMissing, "a", NoCause}
	for name, steps := range map[string][]step{
		"another history":          {{0, EntryDiffers, "a", OtherHistory}},
		"a gap lasts":              {first, {GapWait - 1, EntryMissing, "a", NoCause}, {GapWait, EntryMissing, "a", LastingGap}},
		"another node continues":   {first, {GapWait, EntryMissing, "b", NoCause}, {2*GapWait - 1, EntryMissing, "b", NoCause}, {2 * GapWait, EntryMissing, "b", LastingGap}},
		"a timeout during the gap": {first, {GapWait, Temporary, "a", NoCause}, {GapWait, EntryMissing, "a", LastingGap}},
		"a timeout before the gap": {{0, Temporary, "a", NoCause}, {GapWait, EntryMissing, "a", NoCause}},
	} {
		var g Gap
		for i, s := range steps {
			var got Cause
			if g, got = g.AfterFailure(s.failure, s.end, now.Add(s.at), GapWait); got != s.want {
				t.Errorf("%s, step %d: got the cause %q, want %q", name, i, got, s.want)
			}
		}
	}
}

func TestTail(t *testing.T) {
	type result struct{ unmarked, upload bool }
	add := func(t Tail, e Entry) result {
		next, upload := t.Add(e)
		return result{next.Unmarked, upload}
	}
	marked, unmarked := TailAt(model.LogPoint{Index: 7, Revision: 3}), TailAt(model.LogPoint{Index: 7})
	table[result]{
		"a write":                 {add(marked, Entry{Writes: true}), result{true, false}},
		"another entry after it":  {add(unmarked, Entry{}), result{true, false}},
		"a mark after a write":    {add(unmarked, Entry{IsMark: true}), result{false, true}},
		"a mark without a write":  {add(marked, Entry{IsMark: true}), result{false, false}},
		"a write fills a segment": {add(marked, Entry{Writes: true, Fills: true}), result{true, true}},
		"a mark fills a segment":  {add(marked, Entry{IsMark: true, Fills: true}), result{false, true}},
	}.check(t)
	table[bool]{
		"a quiet cluster":      {marked.NeedsMark(false, 7, 7), false},
		"a write":              {unmarked.NeedsMark(false, 7, 7), true},
		"a write is held back": {marked.NeedsMark(true, 7, 7), true},
		"the files end early":  {marked.NeedsMark(false, 7, 8), true},
	}.check(t)
}

func TestRoom(t *testing.T) {
	roomy, near, full := model.Disk{Free: 1 << 30}, model.Disk{Free: model.StartSpace}, model.Disk{Free: model.StartSpace - 1}
	var r Replacement
	table[bool]{
		"deletes with room":                   {MakesRoom(roomy, false), false},
		"deletes near the reserve":            {MakesRoom(near, false), true},
		"deletes from a store in use":         {MakesRoom(near, true), false},
		"deletes if etcd could not start":     {MakesRoom(full, true), true},
		"pauses before the first attempt":     {RoomPauses(near, time.Time{}, 0, now), false},
		"pauses after an attempt":             {RoomPauses(near, ago(roomRetry-1), near.Free, now), true},
		"pauses for longer":                   {RoomPauses(near, ago(roomRetry), near.Free, now), false},
		"pauses while the disk fills":         {RoomPauses(near, now, near.Free+roomStep, now), false},
		"replaces the log with room":          {r.Allowed(roomy, now), false},
		"replaces the log near the reserve":   {r.Allowed(near, now), true},
		"replaces it soon after a failure":    {r.Failed(ago(roomRetry-1)).Allowed(near, now), false},
		"replaces it later after a failure":   {r.Failed(ago(roomRetry)).Allowed(near, now), true},
		"replaces it after a gain":            {r.Stored(true).Allowed(near, now), true},
		"replaces it after no gain":           {r.Stored(false).Allowed(near, now), false},
		"replaces it after the disk had room": {r.Stored(false).Relieved().Allowed(near, now), true},
	}.check(t)
}
