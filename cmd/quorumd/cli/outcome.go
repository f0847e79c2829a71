package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
)

// This file has the JSON of the commands that do something, and have no report of their own. It is one object, also
// after a failure. docs/operate.md describes its fields.

// outcome collects what a command prints and records.
type outcome struct {
	out, err         io.Writer // of the UI
	result, messages transcript
	fields           map[string]any
	members          []memberResult
}

type memberResult struct {
	Instance string `json:"instance"`
	Result   string `json:"result"`
}

// transcript keeps a text that several goroutines can write.
type transcript struct {
	mu   sync.Mutex
	text strings.Builder
}

func (t *transcript) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.Write(p)
}

func (t *transcript) lines() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := []string{}
	for line := range strings.Lines(t.text.String()) {
		all = append(all, strings.TrimSuffix(line, "\n"))
	}
	return all
}

// BeginOutcome holds back the results of a command until EndOutcome. Its messages and questions still appear at once.
func (u *UI) BeginOutcome() {
	o := &outcome{out: u.Out, err: u.Err, fields: map[string]any{}}
	u.outcome, u.Out, u.Err = o, &o.result, io.MultiWriter(&o.messages, u.Err)
	u.Terminal, u.colour = false, false
}

// Record sets a field of the outcome. It does nothing unless the command prints one.
func (u *UI) Record(field string, value any) {
	if u.outcome != nil {
		u.outcome.fields[field] = value
	}
}

// RecordChange sets the field changed. A change stays one, whatever the command finds after it.
func (u *UI) RecordChange(changed bool) {
	if u.outcome != nil {
		u.Record("changed", changed || u.outcome.fields["changed"] == true)
	}
}

// MemberResult prints the result for one instance.
func (u *UI) MemberResult(instance, result string) {
	fmt.Fprintf(u.Out, "%s: %s\n", Clean(instance), Clean(result))
	if o := u.outcome; o != nil {
		o.members = append(o.members, memberResult{instance, result})
		u.Record("members", o.members)
	}
}

// EndOutcome prints the outcome of a command that has ended with an error or with nil, if BeginOutcome was called.
func (u *UI) EndOutcome(failure error) error {
	o := u.outcome
	if o == nil {
		return nil
	}
	u.outcome, u.Out, u.Err = nil, o.out, o.err
	o.fields["ok"], o.fields["result"], o.fields["messages"] = failure == nil, o.result.lines(), o.messages.lines()
	if failure != nil {
		o.fields["error"] = config.RedactKeys(failure.Error())
	}
	if refusal, _ := errors.AsType[model.Refusal](failure); refusal.Reason != "" {
		o.fields["reason"] = refusal.Reason
	}
	return u.JSON(o.fields)
}
