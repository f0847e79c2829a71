package iam

import (
	"reflect"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/lifecycle"
)

// Cluster has the names of a cluster that quorumd init has deployed with its default configuration.
type Cluster struct {
	Name, Region, Zone, DNSName string
	// Bucket and Prefix are the place of the cluster's files. Binary is the key of the binary below Prefix.
	Bucket, Prefix, Binary string
	// BucketKey is the ARN of the bucket's KMS key, or empty.
	BucketKey string
	// Key is the ARN of the key that the deployment has created.
	Key string
}

// caller is the instance that sends the requests of the lists, and stranger is another one.
const caller, stranger = "i-0123456789abcdef0", "i-00000000000000001"

func request(action, resource string, keysAndValues ...any) Request {
	r := Request{Action: action, Resource: resource, Instance: caller, Context: map[string]any{}}
	for pair := range slices.Chunk(keysAndValues, 2) {
		r.Context[pair[0].(string)] = pair[1]
	}
	return r
}

func (c Cluster) arn(service, resource string) string {
	return "arn:aws:" + service + ":" + c.Region + ":" + Account + ":" + resource
}

func (c Cluster) group() string {
	return c.arn("autoscaling", "autoScalingGroup:00000000-0000-0000-0000-000000000000:autoScalingGroupName/"+c.Name)
}

func (c Cluster) parameter(name string) string {
	return c.arn("ssm", "parameter/quorumd/"+c.Name+"/"+name)
}
func (c Cluster) object(key string) string { return "arn:aws:s3:::" + c.Bucket + "/" + c.Prefix + key }

func (c Cluster) onInstance(action, id string, keysAndValues ...any) Request {
	return request(action, c.arn("ec2", "instance/"+id), append(keysAndValues, "ec2:InstanceID", id)...)
}

func (c Cluster) tagInstance(id string, keys ...string) Request {
	return c.onInstance("ec2:CreateTags", id, "aws:TagKeys", keys)
}

func changeRecords(zone string, names, kinds, actions []string) Request {
	const action = "route53:ChangeResourceRecordSets"
	return request(action, "arn:aws:route53:::hostedzone/"+zone, action+"NormalizedRecordNames", names, action+"RecordTypes", kinds, action+"Actions", actions)
}

func (c Cluster) changeRecord(kind, action string) Request {
	return changeRecords(c.Zone, []string{c.DNSName}, []string{kind}, []string{action})
}

// Needed returns one request of each kind that the agent, Ignition and the agent of Session Manager send.
func (c Cluster) Needed() []Request {
	const snapshot = "backups/snapshots/a1/1.db"
	all := []Request{
		request("autoscaling:CompleteLifecycleAction", c.group()),
		request("autoscaling:RecordLifecycleActionHeartbeat", c.group()),
		request("autoscaling:CreateOrUpdateTags", c.group(), "aws:TagKeys", []string{lifecycle.ClusterTag}),
		request("autoscaling:DeleteTags", c.group(), "aws:TagKeys", []string{lifecycle.ClusterTag}),
		c.tagInstance(caller, lifecycle.MemberTag),
		request("ssm:GetParameter", c.parameter("ca")),
		request("ssm:PutParameter", c.parameter("ca"), "ssm:Overwrite", "false"),
		request("ssm:GetParameter", c.parameter("ca-state")),
		request("ssm:PutParameter", c.parameter("ca-state"), "ssm:Overwrite", "true"),
		request("ssm:GetParameter", c.parameter("image")),
		request("ssm:PutParameter", c.parameter("image"), "ssm:Overwrite", "true"),
		request("route53:ListResourceRecordSets", "arn:aws:route53:::hostedzone/"+c.Zone),
		c.changeRecord("A", "UPSERT"),
		c.changeRecord("AAAA", "UPSERT"),
		request("s3:ListBucket", "arn:aws:s3:::"+c.Bucket, "s3:prefix", c.Prefix+"backups/"),
		request("s3:GetObject", c.object(c.Binary)),
		request("s3:GetObject", c.object(snapshot)),
		request("s3:PutObject", c.object("backups/clusters/a1.json")),
		request("s3:AbortMultipartUpload", c.object(snapshot)),
		request("s3:DeleteObject", c.object(snapshot)),
		request("s3:DeleteObject", c.object("backups/log/a1/1.zst")),
		request("ssm:UpdateInstanceInformation", c.arn("ec2", "instance/"+caller)),
	}
	all = slices.Concat(all, c.neededForVolumes(),
		[]Request{request("kms:Decrypt", c.Key), request("kms:Encrypt", c.Key), request("kms:GenerateDataKey", c.Key)})
	for _, action := range slices.Concat(lifecycle.Permissions(), lifecycle.VolumePermissions()) {
		if strings.Contains(action, ":Describe") && action != lifecycle.TemplatePermission {
			all = append(all, request(action, "*", "aws:RequestedRegion", c.Region))
		}
	}
	for _, action := range []string{"CreateControlChannel", "CreateDataChannel", "OpenControlChannel", "OpenDataChannel"} {
		all = append(all, request("ssmmessages:"+action, "*"))
	}
	if c.BucketKey != "" {
		all = append(all, request("kms:Decrypt", c.BucketKey), request("kms:GenerateDataKey", c.BucketKey))
	}
	if c.Prefix == "" { // without this, S3 possibly answers 403 instead of 404 for a missing object
		all = append(all, request("s3:ListBucket", "arn:aws:s3:::"+c.Bucket))
	}
	return all
}

// Forbidden returns the requests of other clusters, and requests with which a node could harm its own.
func (c Cluster) Forbidden() []Request {
	other, neighbor, far := c, c, c
	other.Name, other.Zone, other.Bucket = c.Name+"2", c.Zone+"2", c.Bucket+"2"
	other.Key += "2"
	neighbor.DNSName = "other." + c.DNSName
	far.Region = "ap-south-1"
	if c.Prefix != "" {
		neighbor.Prefix = strings.TrimSuffix(c.Prefix, "/") + "2/"
	}
	if c.BucketKey != "" {
		other.BucketKey += "2"
	}
	own := c.Needed()
	foreign := slices.DeleteFunc(slices.Concat(other.Needed(), neighbor.Needed(), far.Needed()), func(r Request) bool {
		return slices.ContainsFunc(own, func(o Request) bool { return reflect.DeepEqual(o, r) })
	})
	foreign = append(foreign, c.forbiddenForVolumes()...)
	foreign = append(foreign,
		request(lifecycle.TemplatePermission, "*", "aws:RequestedRegion", c.Region),
		request("autoscaling:CreateOrUpdateTags", c.group(), "aws:TagKeys", []string{lifecycle.ClusterTag, "quorumd:cluster"}),
		request("autoscaling:TerminateInstanceInAutoScalingGroup", c.group()),
		c.tagInstance(stranger, lifecycle.MemberTag),
		c.tagInstance(caller, "Name"),
		request("ssm:PutParameter", c.parameter("ca"), "ssm:Overwrite", "true"),
		request("ssm:DeleteParameter", c.parameter("ca")),
		c.changeRecord("A", "DELETE"),
		c.changeRecord("NS", "UPSERT"),
		request("s3:PutObject", c.object(c.Binary)),
		request("s3:DeleteObject", c.object("backups/final/a1/1.db")),
		request("s3:DeleteObject", c.object("backups/clusters/a1.json")),
		request("s3:DeleteObjectVersion", c.object("backups/snapshots/a1/1.db")))
	if c.Prefix != "" { // the bucket is the operator's, and so is its policy
		return append(foreign, request("s3:ListBucket", "arn:aws:s3:::"+c.Bucket))
	}
	return append(foreign, request("s3:GetObject", c.object("backups/snapshots/a1/1.db"), "aws:SecureTransport", "false"))
}
