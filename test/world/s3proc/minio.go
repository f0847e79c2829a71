//go:build linux

package s3proc

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/quorumd/quorumd/test/kit/checkout"
)

// MinIO is a real MinIO behind the proxy. Its bucket has versioning and Object Lock.
type MinIO struct {
	*Server
	// Direct is a client whose requests do not pass the proxy.
	Direct *s3.Client
}

// StartMinIO is like [Start], for the MinIO that make minio-check installs. MinIO looks for updates, so StartMinIO fails
// on a machine with a network.
func StartMinIO(tb testing.TB) MinIO {
	tb.Helper()
	const address, user, password = "127.0.0.1:9000", "test", "only-for-tests"
	check := func(err error) {
		tb.Helper()
		if err != nil {
			tb.Fatal(err)
		}
	}
	interfaces, err := net.Interfaces()
	check(err)
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 && i.Flags&net.FlagLoopback == 0 {
			tb.Fatalf("the network interface %s is up: run this test with make minio-check", i.Name)
		}
	}
	root, err := checkout.Root()
	check(err)
	dir := tb.TempDir()
	cmd := exec.Command(filepath.Join(root, ".cache/minio/env/bin/minio"), "server", "--quiet", "--address", address, filepath.Join(dir, "data"))
	cmd.Env = []string{"HOME=" + dir, "MINIO_ROOT_USER=" + user, "MINIO_ROOT_PASSWORD=" + password, "MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_SCANNER_SPEED=slowest"}
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(cmd.Start())
	tb.Cleanup(func() {
		_ = cmd.Process.Kill() // ignore the errors, because the server has no data to save
		_ = cmd.Wait()
	})
	client := s3.New(s3.Options{Region: "us-east-1", BaseEndpoint: aws.String("http://" + address), UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(user, password, "")})
	ctx, cancel := context.WithTimeout(tb.Context(), time.Minute)
	defer cancel()
	for {
		_, err = client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: aws.String(Bucket), ObjectLockEnabledForBucket: aws.Bool(true)})
		if err == nil || ctx.Err() != nil {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	check(err)
	_, err = client.PutObjectLockConfiguration(ctx, &s3.PutObjectLockConfigurationInput{Bucket: aws.String(Bucket),
		ObjectLockConfiguration: &types.ObjectLockConfiguration{ObjectLockEnabled: types.ObjectLockEnabledEnabled,
			Rule: &types.ObjectLockRule{DefaultRetention: &types.DefaultRetention{Mode: types.ObjectLockRetentionModeCompliance, Days: aws.Int32(1)}}}})
	check(err)
	return MinIO{inFrontOf(tb, "http://"+address, password), client}
}
