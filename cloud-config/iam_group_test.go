package cloudconfig_test

import (
	"strings"
	"testing"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

func TestGroupNames(t *testing.T) {
	for name, want := range map[string]string{
		"Etcd Prod": "Etcd Prod", "etcd[a](b),#1!": "etcd[a](b),#1!", "zürich": "zürich", `a"b\`: `a\"b\\`,
		"etcd-*?": "etcd-${*}${?}", "${name}": "${$}{name}",
	} {
		if policy := render(t, cloudconfig.IAM, cloudconfig.Options{Group: name}); !strings.Contains(policy, "autoScalingGroupName/"+want+`"`) {
			t.Errorf("the policy for %q does not name %s:\n%s", name, want, policy)
		}
	}
	for _, name := range []string{"a:b", "a\nb", "東京", "\xfc", strings.Repeat("a", 256)} {
		if _, err := cloudconfig.Render(cloudconfig.IAM, cloudconfig.Options{Group: name}); err == nil {
			t.Errorf("the group %q is accepted", name)
		}
	}
}
