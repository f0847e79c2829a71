package assemble

import (
	"context"
	"time"

	"github.com/quorumd/quorumd/agent"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/restore"
	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/units"
)

// platform has the connections to AWS, and the identity of this instance.
type platform struct {
	id       lifecycle.Identity
	metadata *lifecycle.Metadata
	aws      *lifecycle.Client
}

// platformOptions say how openPlatform connects. The zero value works.
type platformOptions struct {
	metadata lifecycle.MetadataConfig
	client   lifecycle.ClientConfig // without the fields that follow from the instance's identity
	// identify reads the identity. If it is nil, openPlatform asks instance metadata once.
	identify func(context.Context, *lifecycle.Metadata) (lifecycle.Identity, error)
}

// unidentifiedError means that the identity of this instance could not be read.
type unidentifiedError struct{ error }

func (e unidentifiedError) Unwrap() error { return e.error }

// openPlatform reads the identity of this instance, and connects to AWS. The agent and all commands
// that need this instance's identity use it.
func openPlatform(ctx context.Context, o platformOptions) (p platform, err error) {
	if p.metadata, err = lifecycle.NewMetadata(ctx, o.metadata); err != nil {
		return platform{}, err
	}
	if o.identify != nil {
		p.id, err = o.identify(ctx, p.metadata)
	} else {
		p.id, err = p.metadata.Identity(ctx)
	}
	if err != nil {
		p.metadata.Close()
		return platform{}, unidentifiedError{err}
	}
	o.client.Instance, o.client.Region, o.client.IPv6Only = p.id.InstanceID, p.id.Region, p.id.PrivateIP.Is6()
	if p.aws, err = lifecycle.NewClient(ctx, o.client); err != nil {
		p.metadata.Close()
		return platform{}, err
	}
	return p, nil
}

func (p platform) close() {
	p.aws.Close()
	p.metadata.Close()
}

// deps returns the interfaces through which the agent's loop uses the platform.
func (p platform) deps(cfg config.Config) agent.Platform {
	calls := p.aws.Calls()
	all := agent.Platform{Metadata: p.metadata, Group: lifecycle.NewTemplateWatch(calls, p.aws.Template, lifecycle.TemplateEvery), Hooks: calls, Tags: calls, MemberTags: calls}
	if e := cfg.Endpoint; e.Name != "" {
		all.Name = p.aws.Name(e.Name, e.Zone, e.TTL)
	}
	if cfg.Image.Parameter != "" {
		all.Image = p.aws
	}
	return all
}

// clientConfig returns the settings of the agent's client for AWS.
func (n *node) clientConfig(rec model.Record, observe func(service, operation, result string, took time.Duration)) lifecycle.ClientConfig {
	return lifecycle.ClientConfig{Cluster: rec.Cluster, LaunchHook: n.cfg.Lifecycle.LaunchHook, TerminateHook: n.cfg.Lifecycle.TerminateHook,
		ImageParameter: n.cfg.Image.Parameter, Observe: observe}
}

// PlanRestore calls [restore.Plan] for this instance.
func PlanRestore(ctx context.Context, cfg config.Config, o restore.Options) (*restore.Restore, error) {
	return restore.Plan(ctx, cfg, openForRestore, o)
}

// PlanRejoin calls [restore.PlanRejoin] for this instance.
func PlanRejoin(ctx context.Context, cfg config.Config) (*restore.Restore, error) {
	return restore.PlanRejoin(ctx, cfg, openForRestore)
}

// openForRestore is a [restore.OpenAWS]. It uses the AWS and proxy settings of the agent's unit.
func openForRestore(ctx context.Context, conn *units.Conn, cluster model.ClusterID) (lifecycle.Identity, *lifecycle.Client, error) {
	if err := useAgentSettings(ctx, conn); err != nil {
		return lifecycle.Identity{}, nil, err
	}
	p, err := openPlatform(ctx, platformOptions{client: lifecycle.ClientConfig{Cluster: cluster}})
	if err == nil {
		p.metadata.Close()
	}
	return p.id, p.aws, err
}
