package cloudconfig

import (
	"strings"

	"github.com/quorumd/quorumd/agent/config"
)

// endpointRights returns the IAM statements for the DNS name that clients of etcd use. The agents
// can change only this name. Source of the condition keys: AWS's service authorization reference
// for Amazon Route 53.
func endpointRights(e config.Endpoint, a arns) []object {
	if e.Name == "" {
		return nil
	}
	zone := a.zone
	if zone == nil {
		zone = a.globalARN("route53", "hostedzone/"+e.Zone)
	}
	only := func(key string, value any) pair {
		return pair{key: "route53:ChangeResourceRecordSets" + key, value: value}
	}
	return []object{{
		{key: "Sid", value: "ReadNames"},
		{key: "Effect", value: "Allow"},
		{key: "Action", value: "route53:ListResourceRecordSets"},
		{key: "Resource", value: zone},
	}, {
		{key: "Sid", value: "NameForClients"},
		{key: "Effect", value: "Allow"},
		{key: "Action", value: "route53:ChangeResourceRecordSets"},
		{key: "Resource", value: zone},
		{key: "Condition", value: object{{key: "ForAllValues:StringEquals", value: object{
			only("NormalizedRecordNames", strings.ToLower(e.Name)), only("RecordTypes", []string{"A", "AAAA"}), only("Actions", "UPSERT"),
		}}}},
	}}
}
