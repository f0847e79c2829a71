package s3proc

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// Read returns an object in the bucket of the server at this URL.
func Read(ctx context.Context, server, key string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, server+"/"+Bucket+"/"+key, nil)
	if err != nil {
		return nil, err
	}
	noBody := fmt.Sprintf("%x", sha256.Sum256(nil))
	req.Header.Set("X-Amz-Content-Sha256", noBody)
	keys := aws.Credentials{AccessKeyID: "test", SecretAccessKey: secretKey}
	if err := v4.NewSigner().SignHTTP(ctx, keys, req, noBody, "s3", "us-east-1", time.Now()); err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("read %s: %s", key, resp.Status)
	}
	return io.ReadAll(resp.Body)
}
