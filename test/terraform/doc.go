// Package terraform checks that `terraform apply` keeps what the agents write. It applies the file
// that quorumd cloud-config generates, and the advice in docs/install.md and docs/groups.md.
// Terraform and its AWS provider are the real programs, and moto emulates AWS.
//
// Run the tests with `make terraform-check`, which installs these programs.
package terraform
