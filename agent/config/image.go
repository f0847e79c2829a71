package config

import "time"

// Image configures the image of new instances.
type Image struct {
	// Parameter is the SSM parameter from which the launch template reads the image of new instances.
	// When all voters have run the same release of the operating system for a day, the agents write
	// the image of that release to the parameter. Default: the agents do not change the image.
	Parameter string
	// ReadTemplate lets the agent read the group's launch template, which it needs only for warnings.
	// IAM cannot limit that permission to one template.
	ReadTemplate bool
}

// imageAfter is how long all voters must have run a release of the operating system before new
// instances start with that release. A serious fault of a release usually shows on the first day.
const imageAfter = 24 * time.Hour
