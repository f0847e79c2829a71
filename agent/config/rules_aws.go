package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The functions in this file are the rules for the names of AWS's resources.

var (
	zonePattern = regexp.MustCompile(`^[A-Z0-9]{0,32}$`)
	// lowerCaseZone requires a digit, so that the name of a zone is not taken for its id.
	lowerCaseZone = regexp.MustCompile(`^z[a-z]*[0-9][a-z0-9]*$`)
	zonePrefix    = regexp.MustCompile(`(?i)^/?hostedzone/\b`)
)

// zone also reads the form /hostedzone/ID, which the AWS CLI prints.
func zone(s string) (string, error) {
	id := zonePrefix.ReplaceAllString(s, "")
	if lowerCaseZone.MatchString(strings.ToLower(id)) {
		id = strings.ToUpper(id)
	}
	if zonePattern.MatchString(id) {
		return id, nil
	}
	return "", fmt.Errorf("invalid zone %q: must be the id of a Route 53 hosted zone, such as Z0123456789ABCDEFGHIJ", s)
}

var (
	parameterPattern = regexp.MustCompile(`^(/[a-zA-Z0-9_.-]+)+$`)
	errParameter     = errors.New("invalid parameter")
)

func ssmParameter(s string) (string, error) {
	valid := func(s string) bool { return len(s) <= 900 && parameterPattern.MatchString(s) }
	switch meant := "/" + strings.Trim(s, "/"); {
	case s == "" || valid(s):
		return s, nil
	case valid(meant) && !meansOff(s) && !meansOn(s):
		return "", fmt.Errorf("%w %q: must begin with / and not end with it, so write %s", errParameter, s, meant)
	}
	return "", fmt.Errorf("%w %q: must be the name of an SSM parameter such as /quorumd/etcd/ca, or empty", errParameter, s)
}

// backupURL also reads a directory without file://.
func backupURL(s string) (string, error) {
	scheme, rest, _ := strings.Cut(s, "://")
	if strings.HasPrefix(s, "/") {
		scheme, rest = "file", s
	}
	switch scheme = strings.ToLower(scheme); {
	case s == "" || meansOff(s):
		return "", nil
	case scheme == "s3":
		rest = strings.TrimSpace(rest)
		if problem := locationProblem(rest); problem != "" {
			return "", fmt.Errorf("invalid URL %q: %s", s, problem)
		}
		return "s3://" + rest, nil
	case scheme != "file":
		return "", fmt.Errorf("invalid URL %q: must be s3://BUCKET/PREFIX or file:///DIRECTORY, or empty for no backups", s)
	case strings.ContainsAny(rest, "%?#"):
		return "", fmt.Errorf("invalid URL %q: the directory must not contain %%, ? or #", s)
	case !strings.HasPrefix(rest, "/") && strings.Trim(rest, "./") != "":
		return "", fmt.Errorf("invalid URL %q: the directory must begin with a third slash, such as file:///srv/backups", s)
	}
	_, err := directory(rest)
	return "file://" + rest, err
}

var (
	bucketPattern = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)
	escapePattern = regexp.MustCompile(`%[0-9a-fA-F]{2}`)
)

// locationProblem returns what is wrong with BUCKET/PREFIX, or "". It does not correct the name of a
// bucket, because the corrected name can belong to another account.
func locationProblem(location string) string {
	bucket, prefix, _ := strings.Cut(location, "/")
	switch {
	case !bucketPattern.MatchString(strings.ToLower(bucket)):
		return "the name of a bucket must have 3 to 63 letters, digits, dots and dashes, with a letter or digit at each end"
	case !utf8.ValidString(prefix) || strings.ContainsFunc(prefix, func(r rune) bool { return !unicode.IsPrint(r) }):
		return "the prefix must have only visible characters and spaces"
	case escapePattern.MatchString(prefix):
		return fmt.Sprintf("some tools read %s as one character, and others as three: use the character itself", escapePattern.FindString(prefix))
	case strings.HasPrefix(prefix, "/") || strings.HasSuffix(prefix, "//"):
		return fmt.Sprintf("it has a slash too many, so write %q", "s3://"+strings.ToLower(bucket)+"/"+strings.Trim(prefix, "/"))
	case bucket != strings.ToLower(bucket):
		return fmt.Sprintf("the name of a bucket has no capital letters, so write %q", "s3://"+strings.ToLower(bucket)+location[len(bucket):])
	}
	return ""
}

const kmsKeyID = `([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|mrk-[0-9a-f]{32})`

var (
	kmsCharacters = regexp.MustCompile(`^[a-zA-Z0-9:/_-]*$`)
	kmsResource   = regexp.MustCompile(`^key/` + kmsKeyID + `$`)
	kmsARNPattern = regexp.MustCompile(`^arn:aws[a-z-]*:kms:[a-z0-9-]+:[0-9]{12}:key/[a-zA-Z0-9-]+$`)
	// awsKMSKey matches the four forms in which AWS names a key.
	awsKMSKey = regexp.MustCompile(`^(` + kmsKeyID + `|alias/.+|arn:aws[a-z-]*:kms:[a-z0-9-]+:[0-9]{12}:(key|alias)/.+)$`)
)

// kmsKey reads the key for backups. It completes the name that AWS's console shows for the managed
// key. It accepts other names than those of AWS, because other S3 servers have their own.
func kmsKey(s string) (string, error) {
	switch {
	case !kmsCharacters.MatchString(s):
		return "", fmt.Errorf("invalid key %q: must be the ARN, the id or the alias of a KMS key, such as alias/etcd", s)
	case fold(s) == "aws/s3":
		return "alias/aws/s3", nil
	case kmsResource.MatchString(s):
		return strings.TrimPrefix(s, "key/"), nil
	}
	return s, nil
}

// kmsARN reads the key for the CA. The managed key is the default, so its name results in "".
func kmsARN(s string) (string, error) {
	switch {
	case s == "" || strings.TrimPrefix(fold(s), "alias/") == "aws/ssm":
		return "", nil
	case !kmsARNPattern.MatchString(s):
		return "", fmt.Errorf("invalid key %q: must be the ARN of a KMS key, such as arn:aws:kms:eu-central-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab, or empty", s)
	}
	return s, nil
}
