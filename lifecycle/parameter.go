package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/ssm/types"
	"github.com/aws/smithy-go"
)

// Parameter is a parameter in the Parameter Store of Systems Manager (SSM). It contains a secret or
// the id of an image.
type Parameter struct {
	client       *Client
	name, kmsKey string
	// read is the version that Read has last returned.
	read atomic.Int64
}

// Parameter returns the client for the parameter with this name. kmsKey is the KMS key with which
// Create encrypts a secret. If kmsKey is empty, AWS uses its own key.
func (c *Client) Parameter(name, kmsKey string) *Parameter {
	return &Parameter{client: c, name: name, kmsKey: kmsKey}
}

// ParameterConfig names a parameter for [OpenParameter].
type ParameterConfig struct {
	Name string
	// Region can be empty if the SDK's settings or the instance metadata have a region.
	Region string
	// IPv6Only is like the field of [ClientConfig].
	IPv6Only bool
}

// OpenParameter returns the client for one parameter, and a function that closes it. It also works on
// a machine that is not an instance.
func OpenParameter(ctx context.Context, cfg ParameterConfig) (_ *Parameter, closeClient func(), err error) {
	c, err := newClient(ctx, ClientConfig{Region: cfg.Region, IPv6Only: cfg.IPv6Only})
	switch {
	case err != nil && cfg.Region == "":
		return nil, nil, fmt.Errorf("%w; if no region is set, add --region, or set AWS_REGION", err)
	case err != nil:
		return nil, nil, err
	case c.ssm.Options().Region == "":
		c.Close()
		return nil, nil, errors.New("no region is set: add --region, or set AWS_REGION")
	}
	return c.Parameter(cfg.Name, ""), c.Close, nil
}

// Read returns the secret, or "" if AWS reports that the parameter does not exist. For a short time
// after the parameter was created, AWS sometimes still reports that it does not exist.
func (p *Parameter) Read(ctx context.Context) (string, error) {
	got, err := p.get(ctx, true)
	switch {
	case hasCode(err, "ParameterNotFound"):
		return "", nil
	case err != nil:
		return "", fmt.Errorf("read SSM parameter %s: %w", p.name, err)
	case got.Type != types.ParameterTypeSecureString:
		return "", fmt.Errorf("SSM parameter %s has the type %s: create the parameter as SecureString, because it contains a key", p.name, got.Type)
	}
	p.read.Store(got.Version)
	return *got.Value, nil
}

// Create creates the parameter. If it exists already, Create returns nil and changes nothing.
func (p *Parameter) Create(ctx context.Context, value string) error {
	in := &ssm.PutParameterInput{Value: &value, Type: types.ParameterTypeSecureString, Overwrite: aws.Bool(false)}
	if p.kmsKey != "" {
		in.KeyId = &p.kmsKey
	}
	_, err := p.put(ctx, in)
	if err == nil || hasCode(err, "ParameterAlreadyExists") {
		return nil
	}
	return fmt.Errorf("create SSM parameter %s: %w", p.name, err)
}

// Changed reports whether the secret was overwritten after the last Read. It decrypts nothing, so it makes
// no request to KMS.
func (p *Parameter) Changed(ctx context.Context) (bool, error) {
	got, err := p.get(ctx, false)
	if err != nil {
		return false, fmt.Errorf("read the version of SSM parameter %s: %w", p.name, err)
	}
	return got.Version != p.read.Load(), nil
}

// Version returns the name of the parameter, with the version that Read has last returned.
func (p *Parameter) Version() string { return fmt.Sprintf("%s:%d", p.name, p.read.Load()) }

// Overwrite replaces the secret that Read has returned, and names the version that keeps it. Only an
// operator has the permission. SSM has no conditional write, so Overwrite notices another writer only afterwards.
func (p *Parameter) Overwrite(ctx context.Context, value string) (archive string, err error) {
	key, err := p.keyInUse(ctx) // without it, AWS would use its own key, which more principals can use
	if err != nil {
		return "", fmt.Errorf("find the KMS key of SSM parameter %s: %w", p.name, err)
	}
	version, err := p.put(ctx, &ssm.PutParameterInput{Value: &value, Type: types.ParameterTypeSecureString, KeyId: &key,
		Overwrite: aws.Bool(true), Tier: types.ParameterTierIntelligentTiering})
	if err != nil {
		return "", fmt.Errorf("overwrite SSM parameter %s: %w", p.name, err)
	}
	if version != p.read.Load()+1 {
		return "", fmt.Errorf("SSM parameter %s was changed twice at the same time, and its history has both values: run the command again", p.name)
	}
	return fmt.Sprintf("version %d of the parameter", version-1), nil
}

func (p *Parameter) keyInUse(ctx context.Context) (string, error) {
	in := &ssm.DescribeParametersInput{ParameterFilters: []types.ParameterStringFilter{{Key: aws.String("Name"), Option: aws.String("Equals"), Values: []string{p.name}}}}
	for { // a page can be empty, although a later one has the parameter
		out, err := call(ctx, p.client, serviceSSM, "DescribeParameters", p.client.ssm.DescribeParameters, in)
		if err != nil {
			return "", err
		}
		for _, found := range out.Parameters {
			if aws.ToString(found.Name) == p.name && aws.ToString(found.KeyId) != "" {
				return *found.KeyId, nil
			}
		}
		if next := aws.ToString(out.NextToken); next == "" || next == aws.ToString(in.NextToken) {
			return "", malformed("no key")
		}
		in.NextToken = out.NextToken
	}
}

func hasCode(err error, code string) bool {
	var api smithy.APIError
	return errors.As(err, &api) && api.ErrorCode() == code
}

// get returns the parameter, whose value is never empty.
func (p *Parameter) get(ctx context.Context, decrypt bool) (*types.Parameter, error) {
	out, err := call(ctx, p.client, serviceSSM, "GetParameter", p.client.ssm.GetParameter, &ssm.GetParameterInput{Name: &p.name, WithDecryption: &decrypt})
	if err != nil {
		return nil, err
	}
	if out.Parameter == nil || aws.ToString(out.Parameter.Value) == "" {
		return nil, malformed("no value")
	}
	return out.Parameter, nil
}

// put writes the parameter, and returns its new version. It adds the name to the request.
func (p *Parameter) put(ctx context.Context, in *ssm.PutParameterInput) (version int64, err error) {
	in.Name = &p.name
	out, err := call(ctx, p.client, serviceSSM, "PutParameter", p.client.ssm.PutParameter, in)
	if err != nil {
		return 0, err
	}
	if out.Version == 0 { // the SDK accepts an empty body
		return 0, malformed("no version")
	}
	return out.Version, nil
}
