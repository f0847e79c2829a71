package cloudconfig

import (
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/config"
)

// arns builds the ARNs in an IAM policy. In templates, the fields contain expressions such as
// ${AWS::Region}.
type arns struct {
	partition, region, account string
	// group is the name of the Auto Scaling group, as a value of a condition.
	group any
	// text converts an ARN for the output format. For example, CloudFormation needs Fn::Sub.
	text func(string) any
	// zone is the ARN of a hosted zone that the template creates or imports. If it is nil, the
	// configuration names the zone.
	zone any
	// key is the ARN of the KMS key that a template creates, or nil.
	key any
	// ownBucket reports whether the bucket for backups has only this cluster's files.
	ownBucket bool
}

func plainText(s string) any { return s }

// globalARN returns the ARN of a resource without region and account, such as a bucket or a hosted
// zone.
func (a arns) globalARN(service, resource string) any {
	return a.text("arn:" + a.partition + ":" + service + ":::" + resource)
}

// regionalARN returns the ARN of a resource in the group's region and account.
func (a arns) regionalARN(service, resource string) any {
	return a.text("arn:" + a.partition + ":" + service + ":" + a.region + ":" + a.account + ":" + resource)
}

// optionalRights returns the IAM statements that only some options and configurations need.
func optionalRights(o Options, c config.Config, a arns) []object {
	return slices.Concat(volumeRights(c, a), backupRights(c, a), keyRights(c, a), endpointRights(c.Endpoint, a), imageRights(c.Image, a),
		secretRights("CertificateAuthority", c.Certificates.CA, ownKey(c.Certificates.KMSKey), a), caStateRights(c.Certificates, a),
		secretRights("BackupKey", c.Backup.Encryption.KeyParameter, ownKey(c.Certificates.KMSKey), a),
		downloadRights("ReadBinary", o.Binary.URL, a), downloadRights("ReadOwnPart", bundlePlace(o.OwnURL, "*"), a))
}

// downloadRights returns the IAM statement with which Ignition reads a URL, if that is in S3.
func downloadRights(sid, url string, a arns) []object {
	location, ok := strings.CutPrefix(url, "s3://")
	if !ok {
		return nil
	}
	return []object{{
		{key: "Sid", value: sid},
		{key: "Effect", value: "Allow"},
		{key: "Action", value: "s3:GetObject"},
		{key: "Resource", value: a.globalARN("s3", location)},
	}}
}

// imageRights returns the IAM statements with which agents change the image of new instances.
func imageRights(i config.Image, a arns) []object {
	if i.Parameter == "" {
		return nil
	}
	return parameterRights("ImageOfNewInstances", i.Parameter, a)
}

// caStateRights returns the IAM statements with which agents record whether an etcd has started with the CA.
func caStateRights(c config.Certificates, a arns) []object {
	if c.CA == "" {
		return nil
	}
	return parameterRights("StateOfCertificateAuthority", c.CAState(), a)
}

// parameterRights returns the IAM statement for an SSM parameter that each node may read and overwrite.
func parameterRights(sid, name string, a arns) []object {
	return []object{{
		{key: "Sid", value: sid},
		{key: "Effect", value: "Allow"},
		{key: "Action", value: []string{"ssm:GetParameter", "ssm:PutParameter"}},
		{key: "Resource", value: a.regionalARN("ssm", "parameter"+name)},
	}}
}

// secretRights returns the IAM statements for an SSM parameter with the CA or the backup key. After
// it is created, no node has the permission to change it. Source of the condition key:
// "Preventing access to Parameter Store API operations" in the user guide of AWS Systems Manager.
func secretRights(what, name, kmsKey string, a arns) []object {
	if name == "" {
		return nil
	}
	parameter := a.regionalARN("ssm", "parameter"+name)
	out := []object{{
		{key: "Sid", value: "Read" + what},
		{key: "Effect", value: "Allow"},
		{key: "Action", value: "ssm:GetParameter"},
		{key: "Resource", value: parameter},
	}, {
		{key: "Sid", value: "Create" + what},
		{key: "Effect", value: "Allow"},
		{key: "Action", value: "ssm:PutParameter"},
		{key: "Resource", value: parameter},
		{key: "Condition", value: object{{key: "StringNotEquals", value: object{{key: "ssm:Overwrite", value: "true"}}}}},
	}}
	if kmsKey != "" {
		out = append(out, object{
			{key: "Sid", value: "Encrypt" + what},
			{key: "Effect", value: "Allow"},
			{key: "Action", value: []string{"kms:Decrypt", "kms:Encrypt", "kms:GenerateDataKey"}}, // SSM's advanced tier needs the last one
			{key: "Resource", value: kmsKey},
		})
	}
	return out
}
