package deployment

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/servicequotas"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// limitedAccount answers the requests of checkQuota. Each type has two vCPUs.
type limitedAccount struct {
	quota int
	// pages has the fields of one instance for each page of DescribeInstances.
	pages []string
	// denied is an action, and lacks is a type that the zone does not have.
	denied, lacks string
}

func (l limitedAccount) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	action, body := r.FormValue("Action"), ""
	switch {
	case action == "" && l.denied == "GetServiceQuota":
		http.Error(w, `{"__type": "AccessDeniedException"}`, http.StatusBadRequest)
		return
	case action == "":
		fmt.Fprintf(w, `{"Quota": {"Value": %d.0}}`, l.quota)
		return
	case action == l.denied:
		http.Error(w, "<Response><Errors><Error><Code>UnauthorizedOperation</Code></Error></Errors></Response>", http.StatusForbidden)
		return
	case action == "DescribeInstanceTypes":
		body = "<instanceTypeSet><item><vCpuInfo><defaultVCpus>2</defaultVCpus></vCpuInfo></item></instanceTypeSet>"
	case action == "DescribeSubnets":
		body = "<subnetSet><item><availabilityZone>a</availabilityZone></item></subnetSet>"
	case action == "DescribeInstanceTypeOfferings" && r.FormValue("Filter.1.Value.1") != l.lacks:
		body = "<instanceTypeOfferingSet><item><location>a</location></item></instanceTypeOfferingSet>"
	case action == "DescribeInstances" && l.pages != nil:
		page := len(r.FormValue("NextToken"))
		body = "<reservationSet><item><instancesSet><item>" + l.pages[page] +
			"<cpuOptions><coreCount>2</coreCount><threadsPerCore>2</threadsPerCore></cpuOptions></item></instancesSet></item></reservationSet>"
		if page+1 < len(l.pages) {
			body += "<nextToken>" + strings.Repeat("n", page+1) + "</nextToken>"
		}
	}
	fmt.Fprintf(w, "<%sResponse>%s</%[1]sResponse>", action, body)
}

func TestQuota(t *testing.T) {
	const other = "<instanceType>c5.xlarge</instanceType>"
	uncounted := []string{"<instanceType>g5.xlarge</instanceType>", other + "<instanceLifecycle>spot</instanceLifecycle>",
		other + "<tagSet><item><key>aws:autoscaling:groupName</key><value>etcd</value></item></tagSet>"}
	for name, c := range map[string]struct {
		account            limitedAccount
		instanceType, want string
	}{
		"just enough":       {limitedAccount{quota: 8}, "m7i.large", "^<nil>$"},
		"a new account":     {limitedAccount{quota: 5}, "m7i.large", "need 8 vCPUs.* is 5: use --instance-type m7a.medium, or request .* --desired-value 8$"},
		"arm64":             {limitedAccount{quota: 7}, "m7g.large", "use --instance-type m7g.medium,"},
		"a zone lacks it":   {limitedAccount{quota: 5, lacks: "m7a.medium"}, "m7i.large", "use --instance-type m8a.medium,"},
		"no type fits":      {limitedAccount{quota: 10, pages: []string{other, other}}, "m7i.large", "other instances use 8: request .* --desired-value 16$"},
		"other quotas":      {limitedAccount{quota: 8, pages: uncounted}, "m7i.large", "^<nil>$"},
		"another family":    {limitedAccount{}, "x2iedn.xlarge", "^<nil>$"},
		"the quota denied":  {limitedAccount{denied: "GetServiceQuota"}, "m7i.large", "^could not check .* 8 vCPUs .*servicequotas:GetServiceQuota.*<nil>$"},
		"the usage denied":  {limitedAccount{quota: 8, denied: "DescribeInstances"}, "m7i.large", "^could not check .*ec2:DescribeInstances.*<nil>$"},
		"too low even then": {limitedAccount{quota: 5, denied: "DescribeInstances"}, "m7i.large", "^an update .* use --instance-type m7a.medium,"},
	} {
		server := httptest.NewServer(c.account)
		sdk, got := aws.Config{Region: "us-east-1", BaseEndpoint: &server.URL, Credentials: aws.AnonymousCredentials{}}, ""
		a := account{region: sdk.Region, ec2: ec2.NewFromConfig(sdk), quotas: servicequotas.NewFromConfig(sdk),
			warn: func(format string, args ...any) { got += fmt.Sprintf(format, args...) }}
		d := cloudconfig.Deployment{Name: "etcd", Size: 3, InstanceType: c.instanceType, Architecture: string(x86)}
		if c.instanceType == defaultInstanceTypes[arm] {
			d.Architecture = string(arm)
		}
		err := a.checkQuota(t.Context(), d)
		server.Close()
		if got += fmt.Sprint(err); !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: got %q, want a match of %q", name, got, c.want)
		}
	}
}
