package cloudconfig

import "github.com/quorumd/quorumd/agent/config"

// MetricsPorts returns the ports at which other machines read the metrics of a node. agent is 0 if they
// cannot reach it. configuration is the content of the deployment's quorumd.yaml.
func (d Deployment) MetricsPorts(configuration []byte) (agent, etcd int, err error) {
	var c config.Config
	if d.Machines != nil {
		_, c, err = d.machineConfig(machineSystems()[0], MachineInput{Config: configuration, Source: ConfigFile})
	} else {
		c, _, err = config.Parse(ConfigFile, configuration, nil)
	}
	agent, _ = portForOthers(c.Listen.Metrics)
	return agent, c.Etcd.MetricsPort, err
}
