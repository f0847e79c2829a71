package cloudconfig

import (
	"strings"

	"github.com/quorumd/quorumd/agent/config"
)

// backupLocation returns the name of the bucket in backup.url, and the prefix of the backups' keys.
// The prefix is "" or ends in a slash. Both results are "" if the backups are not in S3.
func backupLocation(c config.Config) (bucket, prefix string) {
	location, ok := strings.CutPrefix(c.Backup.URL, "s3://")
	if !ok {
		return "", ""
	}
	bucket, prefix, _ = strings.Cut(strings.TrimSuffix(location, "/"), "/")
	if prefix != "" {
		prefix += "/"
	}
	return bucket, prefix
}

// checkBackupPrefix rejects a prefix that would change the meaning of a policy. IAM reads * and ? as
// wildcards, and the templates replace ${...}.
func checkBackupPrefix(file string, c config.Config, f Format) error {
	_, prefix := backupLocation(c)
	if f != IAM && !f.wholeGroup() || !strings.ContainsAny(prefix, `*?{"\`) {
		return nil
	}
	return config.Errors{{Origin: config.Origin{File: file}, Key: "backup.url",
		Problem: `a generated policy cannot name a prefix with one of the characters * ? { " \: choose another prefix, or use a policy of your own`}}
}

// backupRights returns the IAM statements for backups. Only a retention adds the permission to
// delete, and only for regular backups and the log. It does not include the old versions in a bucket.
func backupRights(c config.Config, a arns) []object {
	bucket, prefix := backupLocation(c)
	if bucket == "" {
		return nil
	}
	rights := []object{{
		{key: "Sid", value: "Backups"},
		{key: "Effect", value: "Allow"},
		{key: "Action", value: []string{"s3:AbortMultipartUpload", "s3:GetObject", "s3:PutObject"}},
		{key: "Resource", value: a.globalARN("s3", bucket+"/"+prefix+"*")},
	}, {
		{key: "Sid", value: "ListBackups"},
		{key: "Effect", value: "Allow"},
		{key: "Action", value: "s3:ListBucket"},
		{key: "Resource", value: a.globalARN("s3", bucket)},
		{key: "Condition", value: object{{key: "StringLike", value: object{{key: "s3:prefix", value: prefix + "*"}}}}},
	}}
	if a.ownBucket { // S3 reports a missing object only to a role that may list the bucket
		rights[1] = rights[1].with(nil, "Condition")
	}
	if c.Backup.Retention().On() {
		rights = append(rights, object{
			{key: "Sid", value: "DeleteOldBackups"},
			{key: "Effect", value: "Allow"},
			{key: "Action", value: "s3:DeleteObject"},
			{key: "Resource", value: a.globalARN("s3", bucket+"/"+prefix+"snapshots/*")},
		})
	}
	if c.Backup.Log.On() {
		rights = append(rights, object{
			{key: "Sid", value: "DeleteOldLog"},
			{key: "Effect", value: "Allow"},
			{key: "Action", value: "s3:DeleteObject"},
			{key: "Resource", value: a.globalARN("s3", bucket+"/"+prefix+"log/*")},
		})
	}
	return append(rights, backupKeyRights(ownKey(c.Backup.KMSKey), a)...)
}

// backupKeyRights returns the IAM statements for the KMS key that encrypts the backups. key is an
// ARN. For a key in this account, it can also be the key's id or alias. An upload in several parts
// needs both kms:Decrypt and kms:GenerateDataKey.
func backupKeyRights(key string, a arns) []object {
	if key == "" {
		return nil
	}
	a.region = "*" // the key is in the bucket's region, which can differ from the group's region
	var resource any
	var alias string
	start, name, aliasARN := strings.Cut(key, ":alias/")
	switch {
	case aliasARN:
		resource, alias = start+":key/*", "alias/"+name
	case strings.HasPrefix(key, "alias/"):
		resource, alias = a.regionalARN("kms", "key/*"), key
	case strings.HasPrefix(key, "arn:"):
		resource = key
	default:
		resource = a.regionalARN("kms", "key/"+key)
	}
	out := object{
		{key: "Sid", value: "EncryptBackups"},
		{key: "Effect", value: "Allow"},
		{key: "Action", value: []string{"kms:Decrypt", "kms:GenerateDataKey"}},
		{key: "Resource", value: resource},
	}
	if alias != "" {
		out = append(out, pair{key: "Condition", value: object{{key: "ForAnyValue:StringEquals", value: object{{key: "kms:ResourceAliases", value: alias}}}},
			note: "IAM accepts no alias as the resource of these actions, so this condition names the alias."})
	}
	return []object{out}
}

// oldVersionDays is how long a bucket keeps a regular backup that was deleted or overwritten.
const oldVersionDays = 7

func bucketParameters() object {
	return object{{key: "CreateBackupBucket", value: parameter("String", "Whether to create the bucket that backup.url names. Use false if the bucket already exists",
		pair{key: "Default", value: "true"}, pair{key: "AllowedValues", value: []string{"true", "false"}})}}
}

// versioningNote returns the comment that says why the bucket has versioning.
func versioningNote(keep config.Retention) string {
	if keep.On() {
		return "The nodes can delete and overwrite a backup, but not its old versions."
	}
	return "The nodes cannot delete a backup, but they can overwrite one."
}

// backupBucket returns the template's resource for the bucket. AWS keeps the bucket when the stack
// is deleted. deletion is Retain or RetainExceptOnCreate. The second is only for a stack without a
// group, because nodes can write to the bucket before the creation of their stack fails.
func backupBucket(bucket, prefix, deletion string, keep config.Retention) object {
	return object{
		{key: "Type", value: "AWS::S3::Bucket"},
		{key: "Condition", value: "HasNewBucket"},
		{key: "DeletionPolicy", value: deletion},
		{key: "UpdateReplacePolicy", value: "Retain"},
		{key: "Properties", value: object{
			{key: "BucketName", value: bucket},
			{key: "VersioningConfiguration", value: object{{key: "Status", value: "Enabled"}},
				note: versioningNote(keep)},
			{key: "PublicAccessBlockConfiguration", value: object{
				{key: "BlockPublicAcls", value: true},
				{key: "BlockPublicPolicy", value: true},
				{key: "IgnorePublicAcls", value: true},
				{key: "RestrictPublicBuckets", value: true},
			}},
			{key: "LifecycleConfiguration", value: object{{key: "Rules", value: []object{{
				{key: "Id", value: "old-backups"},
				{key: "Status", value: "Enabled"},
				{key: "Prefix", value: prefix + "snapshots/",
					note: "Do not delete the objects below successors/ and clusters/. They record which cluster continues with the\ndata of a backup. Without them, two clusters could continue with the same data."},
				{key: "ExpiredObjectDeleteMarker", value: true, note: "No rule deletes a backup by its age, because the newest one of a stopped cluster grows old, too."},
				{key: "NoncurrentVersionExpiration", value: object{{key: "NoncurrentDays", value: oldVersionDays}}},
			}, {
				{key: "Id", value: "old-log"},
				{key: "Status", value: "Enabled"},
				{key: "Prefix", value: prefix + "log/", note: "The agents delete the old log themselves, because only they know which part a snapshot needs."},
				{key: "ExpiredObjectDeleteMarker", value: true},
				{key: "NoncurrentVersionExpiration", value: object{{key: "NoncurrentDays", value: oldVersionDays}}},
			}, {
				{key: "Id", value: "uploads-that-were-cut-off"},
				{key: "Status", value: "Enabled"},
				{key: "AbortIncompleteMultipartUpload", value: object{{key: "DaysAfterInitiation", value: 2}}},
			}}}}},
		}},
	}
}

// afterBucket returns the attribute that makes CloudFormation create a resource after the bucket.
// It is a reference in Metadata, because DependsOn cannot have a condition.
func afterBucket(note string) pair {
	return pair{key: "Metadata", value: object{{key: "CreatedAfter", value: object{
		{key: "Fn::If", value: []any{"HasNewBucket", ref("BackupBucket"), "nothing"}}}}}, note: note}
}
