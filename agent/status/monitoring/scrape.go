package monitoring

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
)

// Jobs says where the nodes of a cluster are. It has either Nodes or a Region.
type Jobs struct {
	// Name becomes the label cluster.
	Name   string
	Nodes  []model.NodeEntry
	Region string
	// Groups are the names of the Auto Scaling groups. Default: Name.
	Groups []string
	// A port of 0 leaves its job out.
	AgentPort, EtcdPort int
}

// groupTag is the tag that Auto Scaling gives each instance. A tag of our own would be missing on running
// instances, and adding it to the launch template would replace them.
const groupTag = "aws:autoscaling:groupName"

// Jobs returns the key scrape_configs. The key is alone on the first line, and the text has no anchors,
// so that an operator can append the other lines to an existing list.
func (c Jobs) Jobs() string {
	return "scrape_configs:\n" + c.job("quorumd", c.AgentPort) + c.job("etcd", c.EtcdPort)
}

// job returns one job. Its name must be unique in Prometheus, but the rules need the same label job
// for all clusters.
func (c Jobs) job(label string, port int) string {
	if port == 0 {
		return ""
	}
	name := fmt.Sprintf("- job_name: %q\n", label+"-"+c.Name)
	labels := "  relabel_configs:\n" + fixedLabel("job", label) + fixedLabel("cluster", c.Name)
	if c.Region == "" {
		return name + c.listed(port) + labels
	}
	return name + c.discovered(port) + labels + "  - {target_label: instance, source_labels: [__meta_ec2_instance_id]}\n"
}

func fixedLabel(name, value string) string {
	return fmt.Sprintf("  - {target_label: %s, replacement: %q}\n", name, strings.ReplaceAll(value, "$", "$$"))
}

func (c Jobs) listed(port int) string {
	text := "  static_configs:\n"
	for _, n := range c.Nodes {
		text += fmt.Sprintf("  - {targets: [%q], labels: {instance: %q}}\n", net.JoinHostPort(n.Host, strconv.Itoa(port)), n.Name)
	}
	return text
}

// discovered finds the instances of the groups, and those of each further group that passes the cluster's
// name on to them. Prometheus scrapes an instance only once if both searches find it.
func (c Jobs) discovered(port int) string {
	groups := c.Groups
	if len(groups) == 0 {
		groups = []string{c.Name}
	}
	return "  ec2_sd_configs: # Prometheus needs the permission ec2:DescribeInstances\n" +
		c.search(port, groupTag, groups...) + c.search(port, model.NameTagKey, c.Name)
}

// onlyRunning leaves out a stopped instance, such as one of a warm pool. It keeps its address, and would be down for ever.
const onlyRunning = `{name: "instance-state-name", values: ["running"]}`

// withoutWildcards escapes a value for a filter of EC2.
var withoutWildcards = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`)

func (c Jobs) search(port int, tag string, values ...string) string {
	var quoted []string
	for _, v := range values {
		quoted = append(quoted, strconv.Quote(withoutWildcards.Replace(v)))
	}
	return fmt.Sprintf("  - region: %q\n    port: %d\n    filters: [{name: %q, values: [%s]}, %s]\n", c.Region, port, "tag:"+tag, strings.Join(quoted, ", "), onlyRunning)
}
