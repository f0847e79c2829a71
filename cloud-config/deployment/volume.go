package deployment

import (
	"bytes"
	"fmt"

	"github.com/quorumd/quorumd/agent/model"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// withVolume returns quorumd.yaml with etcd.volume, unless the operator has chosen otherwise, or the agent's binary would
// refuse that key. It also returns a line to print after the files are written, or "". saved is zero for a new directory.
func (o Options) withVolume(saved, d cloudconfig.Deployment, configuration []byte, b agentBinary) (_ []byte, note string, _ error) {
	if d.Machines != nil {
		return configuration, "", nil
	}
	const without = cloudconfig.NoVolumeWarning
	// An agent that knows the key has the name of the tag. init does not read the binary at a URL.
	isOld := b.content != nil && !bytes.Contains(b.content, []byte(model.VolumesTagKey)) && !o.isOwnBuild(b.sum)
	switch p, isValid := d.Volume(configuration); {
	case !isValid:
		return configuration, "", nil
	case p.Device != "" && isOld:
		return nil, "", mistake("the binary %s is of a release without etcd.volume, so no new instance could join: choose a newer --binary, or remove that key from %s", b.path, cloudconfig.ConfigFile)
	case p.Device != "":
		if rest := cloudconfig.WithoutVolume(configuration); p.IsOwn && p.Collides && !bytes.Equal(rest, configuration) {
			return rest, without + p.Obstacle + ". This update has removed etcd.volume from " + cloudconfig.ConfigFile +
				". If members run with that key, their volumes stay until you delete them (docs/production.md, etcd's volume).", nil
		}
		return configuration, "", nil
	case p.IsSet:
		return configuration, without + "to get one, remove etcd.volume from " + cloudconfig.ConfigFile + ", and update again.", nil
	case p.Obstacle != "":
		return configuration, without + p.Obstacle + ".", nil
	case isOld:
		return configuration, without + "the agent's binary is too old for that. Update with --binary FILE of this release.", nil
	case b.content == nil && d.BinarySHA256 == saved.BinarySHA256 && !o.isOwnBuild(d.BinarySHA256):
		return configuration, without + fmt.Sprintf("the binary at --binary-url can be too old for that. Update with the URL of this release. "+
			"If it is new enough, add '%s' to %s.", cloudconfig.VolumeLine, cloudconfig.ConfigFile), nil
	}
	configuration = cloudconfig.WithVolume(configuration)
	if p, _ := d.Volume(configuration); p.Device == "" {
		return nil, "", mistake("init cannot add a key to this form of %s: add '%s' yourself, and update again", cloudconfig.ConfigFile, cloudconfig.VolumeLine)
	}
	note = "Each member gets a volume for etcd that outlives its instance."
	if saved.Name != "" {
		note += fmt.Sprintf(" This update has added '%s' to %s, so the deployment replaces the members, one at a time.", cloudconfig.VolumeLine, cloudconfig.ConfigFile)
	}
	if b.content == nil && !o.isOwnBuild(d.BinarySHA256) {
		note += " If the binary at --binary-url is of a release without etcd.volume, remove that key, and update again."
	}
	return configuration, note, nil
}
