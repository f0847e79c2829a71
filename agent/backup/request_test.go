package backup

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// deadlines is an HTTP client that sends nothing, and saves how long the last request could take.
type deadlines struct{ left time.Duration }

func (d *deadlines) Do(r *http.Request) (*http.Response, error) {
	at, _ := r.Context().Deadline()
	d.left = time.Until(at)
	return nil, errors.New("not sent")
}

// TestTimeToComplete checks that S3 has minutes to join the parts of an upload, and that other
// requests keep the short timeout.
func TestTimeToComplete(t *testing.T) {
	var seen deadlines
	client := s3.New(s3.Options{Region: "eu-west-1", BaseEndpoint: aws.String("http://127.0.0.1"), UsePathStyle: true,
		Retryer: aws.NopRetryer{}, HTTPClient: &wholeResponses{next: &seen, timeout: partTimeout}})
	name := aws.String("name")
	_, err := client.CompleteMultipartUpload(t.Context(), &s3.CompleteMultipartUploadInput{Bucket: name, Key: name, UploadId: name})
	if seen.left < 5*time.Minute {
		t.Errorf("CompleteMultipartUpload has %s (error: %v), want at least 5 minutes", seen.left, err)
	}
	_, err = client.GetObject(t.Context(), &s3.GetObjectInput{Bucket: name, Key: name})
	if seen.left > partTimeout {
		t.Errorf("GetObject has %s (error: %v), want at most %s", seen.left, err, partTimeout)
	}
}
