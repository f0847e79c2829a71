package cloudconfig

import (
	"bytes"
	"cmp"
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
)

var (
	//go:embed templates/group.tf.tmpl
	terraformText string
	//go:embed templates/bucket.tf.tmpl
	bucketText string
)

// userDataEnd marks the end of the user data in Terraform's file, so the user data must not contain
// it.
const userDataEnd = "END_OF_USER_DATA"

// terraformGroup contains what differs between the Terraform files of a group.
type terraformGroup struct {
	// userData is the content of a heredoc, see heredoc.
	userData string
	// configuration is like userData, for the local value quorumd_config. It can be empty.
	configuration string
	// defaults contains the default of a variable as an expression, by the variable's name.
	defaults map[string]string
	// disks are the volumes besides the root volume.
	disks []disk
	// hasBucket reports whether the file creates the bucket, without being part of a deployment.
	hasBucket bool
	// The group can be part of a deployment, which has the other properties.
	isDeployment, isModule, uploadsBinary, hasOwnPart bool
}

// renderTerraform writes the template of a whole group for Terraform. It describes the same group
// as the template that renderCloudFormation writes.
func renderTerraform(o Options, userData string, c config.Config) ([]byte, error) {
	names := namesIn("${var.name}", terraformAccount, terraformRegion)
	keys := strings.NewReplacer(backupsKeyMark, "${"+terraformKey+"}", secretsKeyMark, "${"+terraformKey+"}")
	fill := func(text string) string { return keys.Replace(names.Replace(heredoc(text))) }
	g := terraformGroup{userData: fill(userData), disks: etcdDisks(c), hasBucket: c.Backup.URL == unnamed.backupURL()}
	if text := string(o.Config); fill(text) != heredoc(text) {
		if before, after, found := splitAtConfig(userData, o.Config); found {
			g.userData = heredoc(before) + "${base64encode(local.quorumd_config)}" + heredoc(after)
			g.configuration = fill(strings.TrimSuffix(text, "\n") + "\n")
		}
	}
	c.Backup.URL, c.Certificates.CA = names.Replace(c.Backup.URL), names.Replace(c.Certificates.CA)
	return g.render(o, c)
}

// The account and the region within a string.
const (
	terraformAccount = "${data.aws_caller_identity.current.account_id}"
	terraformRegion  = "${local.quorumd_region}"
)

// bucket returns the resources of the bucket for the backups, without the last line break.
func (g terraformGroup) bucket(keep config.Retention) string {
	return strings.TrimSuffix(string(values{
		"Deployment": g.isDeployment, "Module": g.isModule, "Optional": g.isModule || !g.isDeployment,
		"Upload": g.uploadsBinary, "Own": g.hasOwnPart, "Objects": g.uploadsBinary || g.hasOwnPart,
		"BackupPrefix": backupPrefix, "OldVersionDays": oldVersionDays, "VersioningNote": versioningNote(keep),
	}.render(bucketText)), "\n")
}

// heredoc escapes the sequences that Terraform would replace in text.
func heredoc(text string) string { return strings.NewReplacer("${", "$${", "%{", "%%{").Replace(text) }

func (g terraformGroup) render(o Options, c config.Config) ([]byte, error) {
	if strings.Contains(g.userData+g.configuration, userDataEnd) {
		return nil, Error{fmt.Errorf("the configuration must not contain %s, because that ends the user data in Terraform's file", userDataEnd)}
	}
	a := arns{partition: "${data.aws_partition.current.partition}", region: terraformRegion, account: terraformAccount, group: "${var.name}", text: plainText,
		key: "${" + terraformKey + "}", ownBucket: g.hasBucket}
	policy, err := rolePolicy(c, a.regionalARN("autoscaling", "autoScalingGroup:*:autoScalingGroupName/${var.name}"), a.regionalARN("ec2", "instance/*"), a.region, optionalRights(o, c, a)...)
	if err != nil {
		return nil, err
	}
	compact, err := json.Marshal(policy)
	if err != nil {
		return nil, err
	}
	var indented bytes.Buffer
	if err := json.Indent(&indented, compact, "  ", "  "); err != nil {
		return nil, err
	}
	defaults := map[string]string{}
	if c.Image.Parameter != "" {
		defaults["image"] = strconv.Quote(imageReference(c.Image))
	}
	maps.Copy(defaults, g.defaults)
	variables := groupVariables(o.userData(), g.isModule)
	if needsShortName(o.Config) {
		variables[0].checks = shortNameCheck(otherNameAdvice)
	}
	if g.hasBucket {
		variables = append(variables, createBucket)
	}
	bucket, _ := backupLocation(c)
	return values{
		"HasBucket": g.hasBucket, "Bucket": bucket, "BucketResources": g.bucket(c.Backup.Retention()), "KeyDescription": keyDescription,
		"HasConfig": g.configuration != "", "Config": g.configuration,
		"Deployment": g.isDeployment, "Module": g.isModule, "Upload": g.uploadsBinary, "Own": g.hasOwnPart,
		"HasDisks": g.disks != nil, "Disks": terraformDisks(g.disks), "Volume": c.Etcd.Volume != "", "XenTypes": xenTypes,
		"VolumeDevice": c.Etcd.Volume, "VolumesTagKey": model.VolumesTagKey,
		"VolumesTag":     fmt.Sprintf("{ %q = %s }", model.VolumesTagKey, expression(volumesTag(c, a.group).(string))),
		"Variables":      declare(variables, defaults),
		"Outputs":        declareOutputs(groupOutput, keyOutput),
		"RegisterAction": registerAction,
		"Instances":      a.regionalARN("ec2", "instance/*"),
		"SessionActions": strings.Join(quoted(sessionActions), ",\n        "),
		// Terraform accepts JSON as an expression. The space before each colon is the style of
		// "terraform fmt".
		"Policy":        strings.NewReplacer(`": `, `" : `, changedInstance, "$"+changedInstance).Replace(indented.String()),
		"ClientPort":    c.Etcd.ClientPort,
		"PeerPort":      c.Etcd.PeerPort,
		"AgentPort":     c.Listen.AgentPort(),
		"End":           userDataEnd,
		"UserData":      g.userData,
		"LaunchHook":    cmp.Or(c.Lifecycle.LaunchHook, launchHook),
		"TerminateHook": cmp.Or(c.Lifecycle.TerminateHook, terminateHook),
		"HookTimeout":   hookTimeout,
	}.render(terraformText), nil
}

func quoted(words []string) (out []string) {
	for _, w := range words {
		out = append(out, strconv.Quote(w))
	}
	return out
}
