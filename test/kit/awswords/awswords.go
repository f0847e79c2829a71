// Package awswords finds the words that are about AWS. The status and the advice of a node on the platform
// static must have none of them.
package awswords

import "regexp"

// aws matches AWS's services, and what exists only in an Auto Scaling group. It does not match names
// that contain such a word, for example the variable AWS_REGION, which every client of S3 reads.
var aws = regexp.MustCompile(`(?i)\b(aws|amazon|ec2|ebs|iam|ssm|imds\w*|route 53|auto ?scaling|spot|metadata|169\.254\.169\.254|` +
	`terminat\w*|launch\w*|lifecycle|hooks?|tags?|tagged|desired capacity|security group|zones?|subnets?|user data|burst|` +
	`(the|this|its|another) group('s)?|instance role|instance's role)\b`)

// AboutAWS returns the first such word in a text, or "" if there is none.
func AboutAWS(text string) string { return aws.FindString(text) }
