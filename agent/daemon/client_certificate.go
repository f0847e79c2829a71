package daemon

import (
	"context"
	"time"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/member/platform"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/issuer"
	"github.com/quorumd/quorumd/lifecycle"
)

// ClientCertificate issues the certificate of an application on a member. It reaches the SSM
// parameter with the CA in the same way as the agent.
func ClientCertificate(ctx context.Context, parameter string, app issuer.Application) (issuer.Issued, error) {
	_ = platform.UseAgentSettings(ctx) // ignore the error, because the command also works without the agent
	metadata, err := lifecycle.NewMetadata(ctx, lifecycle.MetadataConfig{})
	if err != nil {
		return issuer.Issued{}, err
	}
	defer metadata.Close()
	id, err := metadata.Identity(ctx)
	if err != nil {
		return issuer.Issued{}, err
	}
	return ClientCertificateFrom(ctx, lifecycle.ParameterConfig{Name: parameter, Region: id.Region, IPv6Only: id.PrivateIP.Is6()}, app)
}

// ClientCertificateFrom issues the certificate of an application on any machine that may read the
// SSM parameter with the CA.
func ClientCertificateFrom(ctx context.Context, cfg lifecycle.ParameterConfig, app issuer.Application) (issuer.Issued, error) {
	ca, closeClient, err := lifecycle.OpenParameter(ctx, cfg)
	if err != nil {
		return issuer.Issued{}, err
	}
	defer closeClient()
	return issuer.ClientCertificate(ctx, ca, app, time.Now())
}

// noteCertificate saves the dates of an application's certificate in etcd, or deletes them.
func (n *node) noteCertificate(ctx context.Context, c control.Certificate) (known bool, err error) {
	client := n.etcdForOperator(ctx)
	switch {
	case client == nil:
		return false, errTooEarly
	case c.Forget:
		if !n.cfg.Etcd.HasOwner() {
			if err := n.grantsOf(client).CheckForget(ctx, c.Name); err != nil {
				return false, err
			}
		}
		return client.ForgetCertificate(ctx, c.Name)
	}
	return true, client.NoteCertificate(ctx, model.ClientCertificate{Name: c.Name, Warn: c.Warn, Expires: c.Expires, CA: c.CA, Gateway: c.Gateway})
}
