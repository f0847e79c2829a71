package s3proc

import (
	"bytes"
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
	return send(ctx, http.MethodGet, server, key, nil)
}

// Write creates an object in the bucket of the server at this URL.
func Write(ctx context.Context, server, key string, data []byte) error {
	_, err := send(ctx, http.MethodPut, server, key, data)
	return err
}

// Sign signs a request for the server. The header X-Amz-Content-Sha256 must be set.
func Sign(req *http.Request) error {
	keys := aws.Credentials{AccessKeyID: "test", SecretAccessKey: secretKey}
	return v4.NewSigner().SignHTTP(req.Context(), keys, req, req.Header.Get("X-Amz-Content-Sha256"), "s3", "us-east-1", time.Now(),
		func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
}

func send(ctx context.Context, method, server, key string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, server+"/"+Bucket+"/"+key, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256(body)))
	if err := Sign(req); err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s %s: %s", method, key, resp.Status)
	}
	return io.ReadAll(resp.Body)
}
