//go:build terraform && linux

package terraform

import "testing"

// TestCorrections deploys a version of etcd that does not exist, at first and in an update.
func TestCorrections(t *testing.T) {
	r, nodes := newRig(t).withMembers(t)
	m := newManual(t, newCloud())
	const (
		apply     = "terraform -chdir=etcd apply"
		impatient = "WAIT_SECONDS=0 " + apply
		update    = "bin/quorumd init etcd --update --etcd-version "
	)
	r.sh(t, m.command(t, production, "bin/quorumd init")+" --etcd-version "+wrongEtcd+"\nterraform -chdir=etcd init")
	r.fails(t, impatient, 1, "etcd has not formed")

	t.Log("the correction replaces the first instances, and needs no refresh")
	r.sh(t, update+"3.6.16\n"+apply)
	nodes.check(t, "222", 0)

	t.Log("a wrong update fails, and so does its repetition")
	r.fails(t, update+wrongEtcd+"\n"+impatient, 1, "The update is not complete")
	r.fails(t, impatient, 1, "The update is not complete")
	nodes.check(t, "222", 1)

	t.Log("a quick correction ends the launch that waits, so the refresh continues")
	r.sh(t, update+"3.6.15\n"+apply)
	nodes.check(t, "444", 1)

	t.Log("if the refresh of a wrong update has ended, the correction starts one")
	r.fails(t, update+wrongEtcd+"\n"+impatient, 1, "The update is not complete")
	r.sh(t, m.command(t, "docs/upgrade.md", "aws autoscaling cancel-instance-refresh"))
	nodes.check(t, "4", 2) // the emulator has terminated members, and has kept the instances that wait
	r.fails(t, update+"3.6.14\n"+impatient, 1, "only 1 of 3 members are in service")
	nodes.abandon(t)
	r.sh(t, apply)
	nodes.check(t, "666", 3)
	r.sh(t, "terraform -chdir=etcd plan -detailed-exitcode")

	t.Log("the script judges only its own account, and without --replace it changes nothing")
	wait := "WAIT_SECONDS=0 sh $(find etcd -name wait.sh) 3 etcd " + region
	r.fails(t, wait+" 210987654321", 2, "belong to 123456789012")
	r.sh(t, "mkdir -p .aws\nprintf '[profile other]\\nrole_arn=arn:aws:iam::210987654321:role/deploy\\ncredential_source=Environment\\n' >.aws/config")
	r.fails(t, "CLI_PROFILE=other "+wait+" 123456789012", 2, "belong to 210987654321")
	r.fails(t, wait+" 123456789012 7", 1, "only 0 of 3 members run the new template")
	nodes.check(t, "666", 3)
}
