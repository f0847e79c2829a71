package deployment

import (
	"bytes"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// withKMSKey returns the quorumd.yaml of an update with the deployment's KMS key. It also returns lines about the
// backups and the CA, to print after the files are written.
func withKMSKey(d cloudconfig.Deployment, before []byte) (configuration []byte, notes []string) {
	if d.Machines != nil {
		return before, nil
	}
	if configuration = cloudconfig.WithKMSKey(before); !bytes.Equal(configuration, before) {
		notes = append(notes, "This update has added the deployment's KMS key to "+cloudconfig.ConfigFile+", so the deployment replaces the members, one at a time. "+
			"A permissions boundary must allow kms:Encrypt, kms:Decrypt and kms:GenerateDataKey. "+
			"The present backups and the CA keep their keys. To protect them, too, read: quorumd docs security the-kms-key")
	}
	return configuration, notes
}
