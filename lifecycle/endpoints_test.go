package lifecycle

import (
	"errors"
	"net/http"
	"slices"
	"testing"
	"time"
)

// hostRecorder records the host of each request, and sends nothing.
type hostRecorder struct{ hosts []string }

func (h *hostRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	h.hosts = append(h.hosts, r.URL.Host)
	return nil, errors.New("not sent")
}

// TestEndpoints checks the hosts to which the client sends requests for Auto Scaling, EC2, SSM and
// Route 53.
func TestEndpoints(t *testing.T) {
	const dual, fips = "AWS_USE_DUALSTACK_ENDPOINT", "AWS_USE_FIPS_ENDPOINT"
	usual := []string{"autoscaling.eu-central-1.amazonaws.com", "ec2.eu-central-1.amazonaws.com", "ssm.eu-central-1.amazonaws.com", "route53.amazonaws.com"}
	dualStack := []string{"autoscaling.eu-central-1.api.aws", "ec2.eu-central-1.api.aws", "ssm.eu-central-1.api.aws", "route53.global.api.aws"}
	for _, c := range []struct {
		name, region string
		ipv6Only     bool
		env          map[string]string
		want         []string
	}{
		{"IPv4", "eu-central-1", false, nil, usual},
		{"only IPv6", "eu-central-1", true, nil, dualStack},
		{"IPv4, and the operator wants dual-stack endpoints", "eu-central-1", false, map[string]string{dual: "true"}, dualStack},
		{"only IPv6, and the operator wants the usual endpoints", "eu-central-1", true, map[string]string{dual: "false"}, usual},
		{"only IPv6, with an endpoint of the operator for EC2", "eu-central-1", true, map[string]string{"AWS_ENDPOINT_URL_EC2": "http://127.0.0.1:5000"},
			[]string{dualStack[0], "127.0.0.1:5000", dualStack[2], dualStack[3]}},
		{"FIPS", "us-east-1", false, map[string]string{fips: "true"},
			[]string{"autoscaling-fips.us-east-1.amazonaws.com", "ec2-fips.us-east-1.amazonaws.com", "ssm-fips.us-east-1.amazonaws.com", "route53-fips.amazonaws.com"}},
		{"FIPS, with an endpoint of the operator for SSM", "us-east-1", false, map[string]string{fips: "true", "AWS_ENDPOINT_URL_SSM": "http://127.0.0.1:5000"},
			[]string{"autoscaling-fips.us-east-1.amazonaws.com", "ec2-fips.us-east-1.amazonaws.com", "127.0.0.1:5000", "route53-fips.amazonaws.com"}},
		{"European Sovereign Cloud", "eusc-de-east-1", false, nil,
			[]string{"autoscaling.eusc-de-east-1.amazonaws.eu", "ec2.eusc-de-east-1.amazonaws.eu", "ssm.eusc-de-east-1.amazonaws.eu", "route53.amazonaws.eu"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv("AWS_CONFIG_FILE", "/nonexistent")
			t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
			t.Setenv("AWS_ACCESS_KEY_ID", "AKIATEST")
			t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
			for _, name := range []string{dual, fips, "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_EC2", "AWS_ENDPOINT_URL_SSM"} {
				t.Setenv(name, c.env[name])
			}
			client, err := NewClient(t.Context(), ClientConfig{Instance: "i-0123456789abcdef0", Region: c.region, IPv6Only: c.ipv6Only, Attempts: 1})
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			var got hostRecorder
			client.http.http.Transport = &got
			// Each call fails, because the recorder sends nothing.
			_, _ = client.groupName(t.Context())
			_ = client.TagInstance(t.Context(), 1)
			_, _ = client.Parameter("/etcd/ca", "").Read(t.Context())
			_ = client.Name("etcd.example.com", "Z0123", time.Second).WriteName(t.Context(), []string{"10.0.0.1"})
			if !slices.Equal(got.hosts, c.want) {
				t.Errorf("the hosts are %q, want %q", got.hosts, c.want)
			}
		})
	}
}
