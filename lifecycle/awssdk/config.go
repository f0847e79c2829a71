// Package awssdk configures the AWS SDK in the same way for all of quorumd's clients.
//
// Credentials, endpoints, the proxy and the CA bundle come from the SDK's own settings. Requests to
// the metadata service never use a proxy or IMDSv1.
package awssdk

import (
	"context"
	"errors"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
)

// Load returns the SDK's configuration. If region is empty, the region comes from the SDK's
// settings, or else from the metadata service. metadata sends the requests to that service, and
// must use a [MetadataTransport].
func Load(ctx context.Context, region string, metadata aws.HTTPClient) (aws.Config, error) {
	bare, err := config.LoadDefaultConfig(ctx, config.WithRegion(region))
	if err != nil {
		return aws.Config{}, err
	}
	client := NewMetadata(bare, metadata)
	return config.LoadDefaultConfig(ctx, config.WithRegion(region), config.WithAppID("quorumd"),
		config.WithEC2IMDSRegion(func(o *config.UseEC2IMDSRegion) { o.Client = client }),
		config.WithEC2RoleCredentialOptions(func(o *ec2rolecreds.Options) { o.Client = client }))
}

// LoadWithoutMetadata returns the SDK's configuration for a machine outside AWS, on which any program
// could answer at the address of the metadata service. The default region is the one that other S3
// servers expect.
func LoadWithoutMetadata(ctx context.Context) (aws.Config, error) {
	off := imds.New(imds.Options{ClientEnableState: imds.ClientDisabled})
	sdk, err := config.LoadDefaultConfig(ctx, config.WithDefaultRegion("us-east-1"), config.WithAppID("quorumd"),
		config.WithDefaultsMode(aws.DefaultsModeLegacy), // the mode auto reads the region from metadata
		config.WithEC2IMDSClientEnableState(imds.ClientDisabled),
		config.WithEC2RoleCredentialOptions(func(o *ec2rolecreds.Options) { o.Client = off }))
	if err == nil && aws.IsCredentialsProvider(sdk.Credentials, (*ec2rolecreds.Provider)(nil)) {
		sdk.Credentials = aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{}, errors.New("none are set: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the agent's unit (docs/backups.md, Another S3 server)")
		})
	}
	return sdk, err
}

// ChooseEndpoint adjusts the endpoint options of an SDK client. custom is the client's
// BaseEndpoint.
//
// An operator's own endpoint always wins. The SDK would refuse to combine it with the settings for
// dual-stack and FIPS, which apply to all services. Otherwise, a machine without an IPv4 address
// uses the dual-stack endpoint by default, because only this endpoint has IPv6 addresses.
func ChooseEndpoint(custom *string, ipv6Only bool, dualStack *aws.DualStackEndpointState, fips *aws.FIPSEndpointState) {
	switch {
	case custom != nil:
		*dualStack, *fips = aws.DualStackEndpointStateDisabled, aws.FIPSEndpointStateDisabled
	case ipv6Only && *dualStack == aws.DualStackEndpointStateUnset:
		*dualStack = aws.DualStackEndpointStateEnabled
	}
}
