package mission

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorumd/quorumd/test/trial/mailbox"
	"github.com/quorumd/quorumd/test/trial/plan"
)

// Watch collects the journals of all nodes until ctx ends, so that those of lost nodes remain.
func (m *Mission) Watch(ctx context.Context) {
	for last := ""; ; {
		if err := m.follow(ctx); err != nil && err.Error() != last && ctx.Err() == nil {
			last = err.Error()
			m.logf("cannot read the journals: %v", err)
		}
		select {
		case <-time.After(pollEvery):
		case <-ctx.Done():
			return
		}
	}
}

// follow tells the client which nodes exist, and gets the new lines of their journals.
func (m *Mission) follow(ctx context.Context) error {
	select {
	case m.following <- struct{}{}:
		defer func() { <-m.following }()
	case <-ctx.Done():
		return errors.New("the client in the VPC has not replied")
	}
	out, err := m.ec2.DescribeInstances(ctx, &ec2.DescribeInstancesInput{Filters: []types.Filter{
		{Name: aws.String("tag:aws:autoscaling:groupName"), Values: []string{m.spec.Name}}}})
	if err != nil {
		return err
	}
	r := mailbox.Request{Kind: mailbox.Follow, Addresses: map[string]string{}, Key: m.key}
	m.mu.Lock()
	for _, reservation := range out.Reservations {
		for _, i := range reservation.Instances {
			id := aws.ToString(i.InstanceId)
			if !slices.Contains(m.seen, id) {
				m.seen = append(m.seen, id)
			}
			if i.PrivateIpAddress != nil && i.State != nil && i.State.Name != types.InstanceStateNameTerminated {
				r.Addresses[id] = *i.PrivateIpAddress
			}
		}
	}
	r.Known = len(m.lines)
	m.mu.Unlock()
	reply, err := m.box.Ask(ctx, r)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lines = append(m.lines, reply.Lines...)
	return err
}

// These match only quorumd's lines. The role denies some calls of Session Manager's agent on purpose.
var (
	warningLine = regexp.MustCompile(`^\S+ quorumd\[\d+\]: (warning (?:\w+=\S+ )*?warning=(\w+).*)`)
	deniedLine  = regexp.MustCompile(`^\S+ quorumd\[\d+\]: (.*?(missing permission \S+|AccessDenied|UnauthorizedOperation).*)`)
)

// Findings returns the denied calls and the warnings since it was last called, each of them once.
// It leaves out the warnings with these names.
func (m *Mission) Findings(expected ...string) error {
	var found []error
	named := slices.Clone(expected)
	add := func(name, format string, args ...any) {
		if !slices.Contains(named, name) {
			named, found = append(named, name), append(found, fmt.Errorf(format, args...))
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, line := range m.lines[m.judged:] {
		if match := deniedLine.FindStringSubmatch(line.Text); match != nil {
			add(match[2], "AWS has denied a call of %s: %s", line.Node, match[1])
		}
		if match := warningLine.FindStringSubmatch(line.Text); match != nil {
			add(match[2], "%s has logged a %s", line.Node, match[1])
		}
	}
	m.judged = len(m.lines)
	for _, agent := range m.status.agents() {
		for _, w := range agent.Decision.Warnings {
			add(w.Name, "%s has the warning %s: %s", agent.Instance, w.Name, w.Detail)
		}
	}
	for _, counter := range m.status.denied {
		if !m.denied[counter] {
			m.denied[counter] = true
			add(counter, "AWS has denied a call, as this counter shows: %s", counter)
		}
	}
	return errors.Join(found...)
}

// Instances returns all nodes that the group has had.
func (m *Mission) Instances() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.seen)
}

// Evidence returns what the nodes say now, and the journal of each node that has logged since a time.
func (m *Mission) Evidence(ctx context.Context, since time.Time) (all []plan.Evidence) {
	if err := m.follow(ctx); err != nil {
		all = append(all, plan.Evidence{Title: "The journals can lack their last lines", Text: err.Error()})
	}
	instances, _ := m.instances(ctx) // the evidence about the group has this error
	for _, i := range instances {
		id := aws.ToString(i.InstanceId)
		out, err := m.run(ctx, `for c in 'status --verbose' events doctor; do echo "$ quorumd $c"; timeout 30 quorumd $c 2>&1 || true; done`, id)
		if err != nil {
			out = []string{err.Error()}
		}
		all = append(all, plan.Evidence{Title: "Status of " + id, Text: out[0]})
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	texts := map[string][]string{}
	for _, line := range m.lines {
		texts[line.Node] = append(texts[line.Node], line.Text)
	}
	for _, id := range m.seen {
		// A line begins with its time in UTC, so texts compare as times do.
		if slices.ContainsFunc(texts[id], func(text string) bool { return text >= since.UTC().Format("2006-01-02T15:04:05") }) {
			var agent, rest []string
			for _, text := range texts[id] {
				if strings.Contains(text, " quorumd[") {
					agent = append(agent, text)
				} else {
					rest = append(rest, text)
				}
			}
			all = append(all, plan.Evidence{Title: "Journal of quorumd on " + id, Text: strings.Join(agent, "\n")},
				plan.Evidence{Title: "Journal of etcd and the system on " + id, Text: strings.Join(rest, "\n")})
		}
	}
	return append(all, plan.Evidence{Title: "Log of the client in the VPC", Text: strings.Join(texts[""], "\n")})
}
