package main

import (
	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/control"
	"github.com/quorumd/quorumd/agent/model"
)

// refusedWithOwner makes commands refuse at once if etcd has an owner, before they ask or check anything.
func (a *app) refusedWithOwner(commands ...*cobra.Command) []*cobra.Command {
	for _, cmd := range commands {
		cmd.PreRunE = func(*cobra.Command, []string) error {
			if a.quietConfig().Etcd.HasOwner() {
				return control.Refusal{Reason: model.EtcdHasOwner, Text: model.OwnerRefusal}
			}
			return nil
		}
	}
	return commands
}
