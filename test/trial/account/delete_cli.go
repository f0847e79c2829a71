package account

import (
	"context"
	"errors"
	"slices"
	"strings"
)

// This file finds and deletes stacks, roles and keys, with the AWS CLI.

// stackKind also deletes a stack that is still being created, or whose last deletion has failed.
func (a *Account) stackKind(which string) kind {
	return kind{"stack", func(ctx context.Context) ([]string, error) {
		return a.cli(ctx, "cloudformation", "list-stacks", "--query", "StackSummaries[?StackName=='"+a.stack(which)+"' && StackStatus!='DELETE_COMPLETE'].StackName")
	}, func(ctx context.Context, name string) error {
		return failure(a.cli(ctx, "cloudformation", "delete-stack", "--stack-name", name))
	}}
}

// inRolePath returns the names of the trial's roles or instance profiles.
func (a *Account) inRolePath(ctx context.Context, command, kind string) ([]string, error) {
	return a.cli(ctx, "iam", command, "--path-prefix", a.rolePath(), "--query", kind+"s[?Path=='"+a.rolePath()+"']."+kind+"Name")
}

func (a *Account) findProfiles(ctx context.Context) ([]string, error) {
	return a.inRolePath(ctx, "list-instance-profiles", "InstanceProfile")
}

func (a *Account) removeProfile(ctx context.Context, name string) error {
	return a.removeFromIAM(ctx, "delete-instance-profile", "--instance-profile-name="+name,
		iamPart{"get-instance-profile", "InstanceProfile.Roles[].RoleName", "remove-role-from-instance-profile", "--role-name"})
}

func (a *Account) findRoles(ctx context.Context) ([]string, error) {
	return a.inRolePath(ctx, "list-roles", "Role")
}

// removeRole also detaches managed policies, which some accounts attach to each role of an instance.
func (a *Account) removeRole(ctx context.Context, name string) error {
	return a.removeFromIAM(ctx, "delete-role", "--role-name="+name,
		iamPart{"list-role-policies", "PolicyNames", "delete-role-policy", "--policy-name"},
		iamPart{"list-attached-role-policies", "AttachedPolicies[].PolicyArn", "detach-role-policy", "--policy-arn"})
}

// iamPart has the commands for something that IAM does not delete together with its owner.
type iamPart struct{ list, query, remove, flag string }

func (a *Account) removeFromIAM(ctx context.Context, command, owner string, parts ...iamPart) error {
	for _, p := range parts {
		names, err := a.cli(ctx, "iam", p.list, owner, "--query", p.query)
		for _, name := range names {
			err = errors.Join(err, failure(a.cli(ctx, "iam", p.remove, owner, p.flag, name)))
		}
		if err != nil {
			return err
		}
	}
	return failure(a.cli(ctx, "iam", command, owner))
}

// findKeys reads the description of each key, which ends with the cluster's name. The key of a stack has no other mark, and
// outlives the stack.
func (a *Account) findKeys(ctx context.Context) (ids []string, err error) {
	all, err := a.cli(ctx, "kms", "list-keys", "--query", "Keys[].KeyId")
	for _, id := range slices.DeleteFunc(all, func(id string) bool { return a.otherKeys[id] }) {
		words, unread := a.cli(ctx, "kms", "describe-key", "--key-id", id, "--query", "KeyMetadata.[KeyState, Description]")
		switch {
		case unread != nil && !strings.Contains(unread.Error(), "AccessDenied"): // the policy of the trial's key denies nothing
			err = unread
		case len(words) > 1 && words[0] != "PendingDeletion" && strings.Join(words[1:], " ") == keyDescription+a.spec.Name:
			ids = append(ids, id)
		default:
			if unread != nil {
				a.logf("taking the key %s for that of someone else: %v", id, unread)
			}
			a.otherKeys[id] = true
		}
	}
	return ids, err
}

const keyDescription = "Encrypts the backups and the CA of the etcd cluster "

// removeKey chooses the shortest time that KMS allows.
func (a *Account) removeKey(ctx context.Context, id string) error {
	return failure(a.cli(ctx, "kms", "schedule-key-deletion", "--key-id", id, "--pending-window-in-days", "7"))
}
