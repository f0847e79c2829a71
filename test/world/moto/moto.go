// Package moto runs moto, an emulator of AWS from another project, and calls it with boto3. Neither
// shares code with quorumd, so they find the mistakes that quorumd has in common with package
// fakeaws.
//
//	make emulator-check   # installs moto, and runs the tests of this package
//
// moto has no RecordLifecycleActionHeartbeat and no CompleteLifecycleAction. Of an IAM policy, it
// evaluates the actions, and the resources in S3, but no conditions. While it evaluates policies, it
// rejects correct signatures, even those of boto3, for Route 53 and for lists of S3 with a slash in
// the prefix. So these requests run without a policy.
package moto

import (
	"bufio"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/kit/result"
)

// Region is the region of boto3's calls.
const Region = "eu-central-1"

//go:embed client.py
var clientScript string

// Server is a running moto. Its methods are not safe for concurrent use.
type Server struct {
	// URL is the endpoint of all services.
	URL     string
	calls   *json.Encoder
	results *json.Decoder
}

// programs returns the directory with moto's programs, and reports whether prepare.sh has installed
// them.
func programs(tb testing.TB) (bin string, installed bool) {
	tb.Helper()
	root, err := checkout.Root()
	if err != nil {
		tb.Fatal(err)
	}
	dir := filepath.Join(root, ".cache", "moto")
	_, err = os.Stat(filepath.Join(dir, "key"))
	return filepath.Join(dir, "env", "bin"), err == nil
}

// Python returns a Python that has boto3: the one of moto, or else the machine's. It skips the test
// if neither exists.
func Python(tb testing.TB) string {
	tb.Helper()
	if bin, installed := programs(tb); installed {
		return filepath.Join(bin, "python")
	}
	if err := exec.CommandContext(tb.Context(), "python3", "-c", "import boto3").Run(); err != nil {
		tb.Skipf("python3 with boto3 is missing; test/world/moto/prepare.sh installs it: %v", err)
	}
	return "python3"
}

// Start runs moto until the test ends. It skips the test if prepare.sh has not installed moto.
func Start(tb testing.TB) *Server {
	tb.Helper()
	bin, installed := programs(tb)
	if !installed {
		tb.Skip("moto is missing; test/world/moto/prepare.sh installs it")
	}
	s := &Server{}
	var err error
	if s.URL, err = startServer(tb, command(tb, "http://127.0.0.1:9", filepath.Join(bin, "moto_server"), "-H", "127.0.0.1", "-p", "0")); err != nil {
		result.Fatal(tb, fmt.Errorf("start moto: %w", err))
	}
	if err := s.startClient(tb, command(tb, s.URL, filepath.Join(bin, "python"), "-c", clientScript)); err != nil {
		tb.Fatalf("start boto3: %v", err)
	}
	return s
}

// command returns a program that ends with the test. The program inherits no environment variable,
// so it finds no real credentials and no proxy.
func command(tb testing.TB, endpoint, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(tb.Context(), program, args...)
	cmd.Env = []string{"HOME=" + tb.TempDir(), "AWS_ENDPOINT_URL=" + endpoint, "AWS_DEFAULT_REGION=" + Region,
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_EC2_METADATA_DISABLED=true"}
	endWithParent(cmd)
	return cmd
}

var listening = regexp.MustCompile(`Running on (http://127\.0\.0\.1:\d+)`)

// startServer starts moto_server, and returns the URL that it logs.
func startServer(tb testing.TB, cmd *exec.Cmd) (string, error) {
	log, err := cmd.StderrPipe()
	if err != nil {
		return "", err
	}
	if err := cmd.Start(); err != nil {
		return "", err
	}
	tb.Cleanup(func() { _ = cmd.Wait() }) // Wait only reports the kill
	late := time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() })
	var text string
	for lines := bufio.NewScanner(log); lines.Scan(); text += lines.Text() + "\n" {
		if found := listening.FindStringSubmatch(lines.Text()); found != nil && late.Stop() {
			go func() { _, _ = io.Copy(io.Discard, log) }() // a full pipe would block the server
			return found[1], nil
		}
	}
	if !late.Stop() {
		return "", result.NotWithin(time.Minute)
	}
	return "", fmt.Errorf("moto_server has ended:\n%s", text)
}

func (s *Server) startClient(tb testing.TB, cmd *exec.Cmd) error {
	cmd.Stderr = os.Stderr
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	tb.Cleanup(func() { _ = cmd.Wait() }) // Wait only reports the kill
	s.calls, s.results = json.NewEncoder(in), json.NewDecoder(out)
	return nil
}

// Boto calls a method of boto3's client for a service. arguments is a JSON object. The result
// contains the values that a JMESPath query selects from the response. The body of an object in S3
// is replaced with its SHA-256.
func (s *Server) Boto(service, method, arguments, query string) ([]string, error) {
	var out struct {
		Values []string
		Error  string
	}
	err := s.calls.Encode(struct{ Service, Method, Arguments, Query string }{service, method, arguments, query})
	if err == nil {
		err = s.results.Decode(&out)
	}
	if err == nil && out.Error != "" {
		err = errors.New(out.Error)
	}
	if err != nil {
		return nil, fmt.Errorf("boto3: %s %s %s: %w", service, method, arguments, err)
	}
	return out.Values, nil
}

// AddZone creates a hosted zone in Route 53, and returns its id.
func (s *Server) AddZone(domain string) (string, error) {
	id, err := s.Boto("route53", "create_hosted_zone", fmt.Sprintf(`{"Name":%q,"CallerReference":%[1]q}`, domain), "HostedZone.Id")
	if err != nil {
		return "", err
	}
	return filepath.Base(id[0]), nil // the id is /hostedzone/Z...
}

// Record returns the sorted values of a record in Route 53. kind is the type of the record, such as
// A.
func (s *Server) Record(zone, name, kind string) ([]string, error) {
	return s.Boto("route53", "list_resource_record_sets", fmt.Sprintf(`{"HostedZoneId":%q}`, zone),
		fmt.Sprintf("sort(ResourceRecordSets[?Name=='%s.' && Type=='%s'].ResourceRecords[].Value)", name, kind))
}
