package cloudconfig

import (
	"bytes"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/smallfile"
)

// This file has what init and the templates of a group give to each cluster. Compaction and the corruption checks are
// not here: the agent gives them only to a new cluster, and a template cannot know whether its cluster is new.

// backupSettings and retention are for a bucket that has only the cluster's files.
var (
	backupSettings = []setting{{"backup.log.every", "10s"}, {"backup.log.keep", "7d"}, {"backup.compress", "true"}}
	retention      = []setting{{"backup.keep", "8"}, {"backup.keep_hourly", "24"}, {"backup.keep_daily", "30"}}
)

// fcosCertificates is needed because etcd's container can read only files below /etc/etcd.
var fcosCertificates = setting{"certificates.dir", "/etc/etcd/tls"}

// inSection returns the lines of settings below the name of their section.
func inSection(settings ...setting) (text string) {
	for _, s := range settings {
		_, s.key, _ = strings.Cut(s.key, ".")
		text += "  " + s.line()
	}
	return text
}

// unnamed has the names of a template's cluster, which only its deployment knows. Each has its greatest length.
var unnamed = Deployment{Name: "the-template-inserts-names", Account: "000000000000", Region: "of-the-template"}

// The CA and the bucket of a template.
var (
	templateCA     = setting{"certificates.ca", unnamed.caParameter()}
	templateBucket = setting{"backup.url", unnamed.backupURL()}
)

// withNeeded adds the template's CA or bucket to a configuration that is only valid with them, such as one with etcd.tls.
func withNeeded(configuration []byte) []byte {
	if _, _, err := config.Parse(ConfigFile, configuration, nil); err == nil {
		return configuration
	}
	for _, needed := range [][]setting{{templateBucket}, {templateCA}, {templateCA, templateBucket}} {
		if text, isValid := addAll(configuration, needed...); isValid {
			return text
		}
	}
	return configuration
}

// withDefaults returns the options with each setting of init about which the operator's configuration says nothing. Only
// a template of a whole group gets them, because they need its resources.
func (o Options) withDefaults(f Format) Options {
	valid := withNeeded(o.Config)
	c, from, err := config.Parse(ConfigFile, valid, nil)
	if err != nil || !f.wholeGroup() || c.Worker() || c.Platform.Static() {
		return o
	}
	o.Config = valid
	var add []setting
	if c.Certificates.CA == templateCA.value || !c.Etcd.Plain && c.Etcd.CAFile+c.Etcd.PeerCAFile == "" && !isSet(from, templateCA.key) {
		add = append(add, templateCA)
		if o.userData().system() == fedoraCoreOS {
			add = append(add, fcosCertificates)
		}
	}
	ownBucket := c.Backup.URL == templateBucket.value || !isSet(from, templateBucket.key)
	if ownBucket {
		add = append(append(add, templateBucket), backupSettings...)
		if c.Backup.Retention().IsDefault {
			add = append(add, retention...)
		}
	}
	for _, s := range add {
		if !isSet(from, s.key) {
			o.Config = s.addTo(o.Config)
		}
	}
	hasEndpoint := slices.ContainsFunc(o.Own.Files, func(f File) bool {
		return f.Name == EnvironmentFile && bytes.Contains(smallfile.UTF8(f.Content), []byte("AWS_ENDPOINT_URL"))
	})
	o.Config = withKMSKey(o.Config, ownBucket || !hasEndpoint)
	o, _ = o.DefaultVolume(f)
	return o
}

// Notes returns lines for the operator: what a template adds to the configuration, and what the cluster lacks.
func (o Options) Notes(f Format) (notes []string) {
	complete := o.withDefaults(f).Config
	c, from, err := config.Parse(ConfigFile, complete, nil)
	if err != nil || f == IAM || c.Worker() {
		return nil
	}
	o.Config = withNeeded(o.Config)
	given, _, _ := config.Parse(ConfigFile, o.Config, nil)
	if c.Certificates.CA == templateCA.value && c.Etcd.TLS == "" {
		notes = append(notes, "etcd requires TLS, with certificates from the agents. If this is for an existing cluster without TLS, "+
			"add 'etcd.tls: off' to the file of --config, and repeat this command. Otherwise no new instance can join it.")
	}
	if c.Backup.URL == templateBucket.value {
		notes = append(notes, "The backups go to the new bucket quorumd-NAME-ACCOUNT-REGION.")
	} else if c.Backup.KMSKey != given.Backup.KMSKey {
		notes = append(notes, "The backups get the template's KMS key. If your bucket is in another region, or requires another key, set backup.kms_key in the file of --config.")
	}
	if _, note := o.DefaultVolume(f); note != "" {
		notes = append(notes, note)
	}
	hasMarks := bytes.Contains(complete, []byte(backupsKeyMark)) || bytes.Contains(complete, []byte(secretsKeyMark))
	if hasMarks && f.wholeGroup() {
		notes = append(notes, "The template creates a KMS key, which stays when you delete the rest. Keep it, because nobody can read the backups or the secrets without it.")
	} else if hasMarks {
		notes = append(notes, "Warning: only a template can insert its KMS key: write the ARN of a key to backup.kms_key and certificates.kms_key.")
	}
	for _, l := range lacks(c, from, f) {
		notes = append(notes, "Warning: "+l+".")
	}
	if f.wholeGroup() {
		notes = append(notes, "The template opens no port for clients. To deploy it, and to check the cluster, read: quorumd docs install templates-of-cloud-config")
	}
	return notes
}

// lacks says which of init's settings a member's configuration lacks, unless its operator has chosen that.
func lacks(c config.Config, from config.Provenance, f Format) (all []string) {
	add := func(is bool, key, text string) {
		if is && !isSet(from, key) {
			all = append(all, text)
		}
	}
	onAWS := !c.Platform.Static()
	bucket, _ := backupLocation(c)
	add(c.Policy().TLSUndecided, "", "a new cluster does not start until you set certificates.ca, or choose 'etcd.tls: off' (docs/tls.md)")
	add(true, "backup.url", "the cluster has no backups: set backup.url (docs/backups.md)")
	add(onAWS && bucket != "" && !c.Backup.Encryption.On() && !c.Backup.AllowPlainText, "backup.kms_key",
		"each read-only role of the account could read the backups: set backup.kms_key (docs/backups.md, Encrypt the backups)")
	add(onAWS && c.Certificates.CA != "", "certificates.kms_key", "each read-only role of the account can read the CA's key: set certificates.kms_key (docs/security.md)")
	add(onAWS && !f.wholeGroup(), volumeKey, "etcd's data ends with each instance: give it a volume, and set etcd.volume (docs/groups.md)")
	return all
}
