package mission

import (
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/trial/mailbox"
)

func TestFindings(t *testing.T) {
	for line, want := range map[string]string{
		`quorumd[7]: warning instance=i-1 cluster=etcd warning=DiskSlow detail="syncs take 200ms"`: "syncs take 200ms",
		`quorumd[7]: cannot observe error="missing permission ec2:DescribeVolumes: status 403"`:    "ec2:DescribeVolumes",
		`quorumd[7]: backup failed error="api error AccessDenied: s3:PutObject"`:                   "s3:PutObject",
		`quorumd[7]: warning ended instance=i-1 cluster=etcd warning=DiskSlow`:                     "",
		`quorumd[7]: warning instance=i-1 cluster=etcd warning=Expected detail=x`:                  "",
		`amazon-ssm-agent[7]: AccessDeniedException: ec2messages:GetMessages`:                      "",
	} {
		twice := mailbox.Line{Node: "i-1", Text: "2027-01-05T15:00:00.000000+00:00 " + line}
		m := &Mission{lines: []mailbox.Line{twice, twice}}
		if err := m.Findings("Expected"); (err == nil) != (want == "") || err != nil && strings.Count(err.Error(), want) != 1 {
			t.Errorf("%s: got %v, want %q once", line, err, want)
		}
		if err := m.Findings(); err != nil {
			t.Errorf("%s: the next step gets %v again", line, err)
		}
	}
}
