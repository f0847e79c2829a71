package lifecycle

import (
	"context"
	"errors"
	"fmt"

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
}

// Parameter returns the client for the parameter with this name. kmsKey is the KMS key with which
// Create encrypts a secret. If kmsKey is empty, AWS uses its own key.
func (c *Client) Parameter(name, kmsKey string) *Parameter { return &Parameter{c, name, kmsKey} }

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
	value, kind, err := p.get(ctx, true)
	switch {
	case hasCode(err, "ParameterNotFound"):
		return "", nil
	case err != nil:
		return "", fmt.Errorf("read SSM parameter %s: %w", p.name, err)
	case kind != types.ParameterTypeSecureString:
		return "", fmt.Errorf("SSM parameter %s has the type %s: create the parameter as SecureString, because it contains a key", p.name, kind)
	}
	return value, nil
}

// Create creates the parameter. If it exists already, Create returns nil and changes nothing.
func (p *Parameter) Create(ctx context.Context, value string) error {
	in := &ssm.PutParameterInput{Value: &value, Type: types.ParameterTypeSecureString, Overwrite: aws.Bool(false)}
	if p.kmsKey != "" {
		in.KeyId = &p.kmsKey
	}
	err := p.put(ctx, in)
	if err == nil || hasCode(err, "ParameterAlreadyExists") {
		return nil
	}
	return fmt.Errorf("create SSM parameter %s: %w", p.name, err)
}

func hasCode(err error, code string) bool {
	var api smithy.APIError
	return errors.As(err, &api) && api.ErrorCode() == code
}

// get returns the value of the parameter, which is never empty, and its type.
func (p *Parameter) get(ctx context.Context, decrypt bool) (string, types.ParameterType, error) {
	out, err := call(ctx, p.client, serviceSSM, "GetParameter", p.client.ssm.GetParameter, &ssm.GetParameterInput{Name: &p.name, WithDecryption: &decrypt})
	if err != nil {
		return "", "", err
	}
	if out.Parameter == nil || aws.ToString(out.Parameter.Value) == "" {
		return "", "", malformed("no value")
	}
	return *out.Parameter.Value, out.Parameter.Type, nil
}

// put writes the parameter. It adds the name to the request.
func (p *Parameter) put(ctx context.Context, in *ssm.PutParameterInput) error {
	in.Name = &p.name
	out, err := call(ctx, p.client, serviceSSM, "PutParameter", p.client.ssm.PutParameter, in)
	if err == nil && out.Version == 0 { // the SDK accepts an empty body
		err = malformed("no version")
	}
	return err
}
