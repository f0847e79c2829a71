// Package iam lets another project's evaluator judge the role of a deployment, with resources and
// conditions. The evaluator is @cloud-copilot/iam-simulate, which prepare.sh installs. It runs without a
// network.
//
// A [Recorder] collects the requests that a fleet really sends. [Cluster] lists the requests that a role
// needs, also the rare ones, and those that it must not allow.
//
// The tests judge that list, the client's calls for volumes, and the requests of the nodes in
// TestSystemsTrial. The roles of Terraform and CloudFormation must be the same. A control removes each action,
// and sets each resource to *. Each of these damages must cause a wrong answer.
package iam
