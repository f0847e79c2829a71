// Package plan has what the parts of the trial share: the user's choices, the account, and the record of a run.
package plan

import (
	"context"
	"io"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
)

const (
	// Prefix begins the name of each trial.
	Prefix = "quorumd-trial-"
	// ClientSuffix follows the trial's name in the tag Name of the client's instance.
	ClientSuffix = "-client"
	// Size is the number of members. The trial needs room for one more node, and for the client.
	Size = 3
)

// Spec describes one trial.
type Spec struct {
	// Name is Prefix with eight random characters. It is also the name of the cluster and of its group.
	Name string
	// AWS has the credentials and the region.
	AWS aws.Config
	// Format and System are the values for quorumd init.
	Format, System string
	// VPC and Subnets are empty if the trial creates its own network.
	VPC     string
	Subnets []string
	// InstanceType is empty if the account chooses a type that fits its quota.
	InstanceType string
	// Quorumd is the binary for this computer. Agent and Client are the binaries for Linux on amd64.
	Quorumd, Agent, Client string
	// PublicKey is a line of authorized_keys, with which the client logs in to the nodes.
	PublicKey string
	// Dir is an existing directory for the files of this trial.
	Dir string
	// Log gets the commands that the trial runs, and their output. It is safe for concurrent use.
	Log io.Writer
}

// Account creates and deletes the resources of one trial. The trial calls the methods in this order.
type Account interface {
	// Check changes nothing. It fails if the trial cannot work, for example without a program or enough quota.
	Check(context.Context) (Offer, error)
	// Prepare creates the network, the key pair, a bucket, and the client's instance. That instance runs
	// "CLIENT REGION BUCKET", and can list, read, write and delete the bucket's objects.
	Prepare(context.Context) (bucket string, err error)
	// Deploy runs quorumd init, deploys its output, and returns the URL for clients.
	// The client must reach port 22 of the nodes also after a failure, because it reads their journals.
	Deploy(context.Context) (endpoint string, err error)
	// Update changes the launch template with quorumd init --update, and deploys it, which replaces each member.
	Update(context.Context) error
	// DeleteGroup deletes the group as the manual says, so that its members leave. It needs a cluster that works.
	DeleteGroup(context.Context) error
	// Delete deletes what has been created under the trial's name, also by a killed run. It returns what is left.
	Delete(context.Context) (left []string, err error)
}

// Offer is what the user agrees to.
type Offer struct {
	// Account is the id of the account. The report must not contain it.
	Account        string
	Creates        []string
	DollarsPerHour float64
	// Versions has the programs and the choices that the report names, such as the type of the instances.
	Versions map[string]string
}

// Verdict is the result of a step.
type Verdict string

// These are all verdicts.
const (
	Passed      Verdict = "passed"
	Failed      Verdict = "FAILED"
	Interrupted Verdict = "interrupted"
	NotRun      Verdict = "not run"
)

// Step is the record of one step.
type Step struct {
	Name    string
	Began   time.Time
	Took    time.Duration
	Verdict Verdict
	// Detail is the error, the reason why the step did not run, or what it has measured.
	Detail string
}

// Evidence is a text that can explain a failure, such as a journal.
type Evidence struct{ Title, Text string }

// Record is what the report says. Its texts can still contain secrets and the account's id.
type Record struct {
	Spec     Spec
	Account  string
	Versions map[string]string
	Steps    []Step
	// Evidence is empty unless a step has failed.
	Evidence []Evidence
	// Left has the resources that still exist.
	Left []string
	// Ended is false while further steps follow.
	Ended bool
}
