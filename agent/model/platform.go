package model

// Platform tells the rules what the facts about machines can prove. The rules never test the name
// of a platform.
type Platform struct {
	// ProvesDeath reports whether the platform shows that a machine has ended, and never uses its
	// name again. Without this proof, only an operator removes another node's voter or lock.
	ProvesDeath bool
	// SharedFence reports whether all nodes read the id of their cluster from one place, such as the
	// group's tag. Only then can the agents start or recover a cluster, because that place chooses
	// between two new clusters.
	SharedFence bool
	// Hooks reports whether the platform launches and terminates machines, and waits for the agent
	// while it does that.
	Hooks bool
	// Advice has the texts that differ between platforms.
	Advice *Advice
}

// AWS returns the platform of an EC2 Auto Scaling group.
func AWS() Platform {
	return Platform{ProvesDeath: true, SharedFence: true, Hooks: true, Advice: &awsAdvice}
}
