// Package terraform deploys what quorumd init and quorumd cloud-config write, with the commands of
// the manual. It checks that a deployment keeps what the agents write. Terraform, its AWS provider
// and the AWS CLI are the real programs. moto emulates AWS with CloudFormation, but boots no machine.
//
// The tests named TestTrial let make aws-trial create and delete both kinds of deployment.
//
// Run the tests with `make terraform-check`, which installs these programs.
package terraform
