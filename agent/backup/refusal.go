package backup

import (
	"crypto/x509"
	"errors"
	"io/fs"
	"regexp"
	"strings"

	"github.com/aws/smithy-go"
)

// refusal is an error response of S3. It wraps the SDK's error, which has AWS's code, message and
// request id.
type refusal struct {
	err        error
	code       string
	permission string // the IAM permission that the instance's role probably lacks, or empty
	advice     string // can be empty
}

// ErrArchived means that S3 lists a file, but does not send it.
var ErrArchived = errors.New("the file is archived")

const archivedCode = "InvalidObjectState"

// notAllowed matches the reason that AWS gives if the caller's role lacks a permission. It can be a
// permission of KMS.
var notAllowed = regexp.MustCompile(`because no identity-based policy allows the ([\w-]+:\w+) action`)

// explain adds advice to an error of the SDK. action is the IAM permission that the call needs,
// and principal is what must have it.
func explain(action, principal string, err error) error {
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		return unknownCA(err)
	}
	var api smithy.APIError
	if !errors.As(err, &api) {
		return err
	}
	r := &refusal{err: err, code: api.ErrorCode()}
	if r.code == archivedCode {
		r.advice = "a lifecycle rule of the bucket has archived the file: remove that rule, and get the file back with 'aws s3api restore-object'"
	}
	if r.code != "AccessDenied" {
		return r
	}
	message := api.ErrorMessage()
	switch named := notAllowed.FindStringSubmatch(message); {
	case named != nil:
		r.permission, r.advice = named[1], principal+" needs "+named[1]
	case strings.Contains(message, "s3:PutObject") && strings.Contains(message, "explicit deny in a resource-based policy"):
		r.advice = "if the bucket's policy requires a header for encryption, set backup.aes256 or backup.kms_key"
	case strings.Contains(message, "not authorized to perform"):
		// AWS's message names the policy that has denied the request. It is not the role's policy.
	default: // S3 gives no reason to another account, and most other servers never give one
		r.permission, r.advice = action, "check that "+principal+" and the bucket's policy allow "+action
	}
	return r
}

func (r *refusal) Error() string {
	if r.advice == "" {
		return r.err.Error()
	}
	return r.err.Error() + " (" + r.advice + ")"
}

func (r *refusal) Unwrap() error { return r.err }

// Permission returns the missing IAM permission, or "" if the error has another cause.
func (r *refusal) Permission() string { return r.permission }

// Is matches fs.ErrNotExist if an object does not exist, and fs.ErrExist if it already exists. A
// missing bucket matches neither.
func (r *refusal) Is(target error) bool {
	return target == fs.ErrNotExist && r.code == "NoSuchKey" || target == fs.ErrExist && r.code == "PreconditionFailed" ||
		target == ErrArchived && r.code == archivedCode
}
