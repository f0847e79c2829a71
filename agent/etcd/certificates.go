package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

// certificatePrefix is the prefix of the dates of applications' certificates. Each key ends with the
// name of the application.
func (c *Client) certificatePrefix() string { return c.prefix() + "certificates/" }

// certificateDates is the value of such a key. Warn comes first and is in UTC, so that etcd can sort
// the values by it.
type certificateDates struct {
	Warn    time.Time `json:"warn"`
	Expires time.Time `json:"expires"`
	// CA identifies the CA, if that one has replaced another.
	CA      string `json:"ca,omitempty"`
	Gateway bool   `json:"gateway,omitempty"`
}

// nameCharacters does not limit the length. With a count, the compiled pattern would have one copy of
// Unicode's tables for each character, which takes 5 MB.
var nameCharacters = regexp.MustCompile(`^[\pL\pN][\pL\pN\pP\pS ]*$`)

// isApplicationName reports whether a warning can show the name, and no command reads it as a flag.
func isApplicationName(name string) bool {
	return utf8.RuneCountInString(name) <= 128 && nameCharacters.MatchString(name)
}

// CheckApplicationName returns an error for a name that the agents cannot save.
func CheckApplicationName(name string) error {
	if !isApplicationName(name) {
		return fmt.Errorf("invalid name %.140q: must begin with a letter or a digit, and have at most 128 printable characters", name)
	}
	return nil
}

// NoteCertificate saves the CA of an application's certificate, when it expires, and when the agents begin to
// warn. It replaces an earlier certificate with this name.
func (c *Client) NoteCertificate(ctx context.Context, cert model.ClientCertificate) error {
	name := cert.Name
	if err := CheckApplicationName(name); err != nil {
		return err
	}
	value, err := json.Marshal(certificateDates{cert.Warn.UTC().Truncate(time.Second), cert.Expires.UTC(), cert.CA, cert.Gateway})
	if err == nil {
		err = c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
			_, err := e.cl.Put(ctx, c.certificatePrefix()+name, string(value))
			return err
		})
	}
	if err != nil {
		return fmt.Errorf("save the date of the certificate: %w", err)
	}
	return nil
}

// ForgetCertificate deletes the dates of an application's certificate, and reports whether they
// existed.
func (c *Client) ForgetCertificate(ctx context.Context, name string) (existed bool, err error) {
	err = c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		resp, err := e.cl.Delete(ctx, c.certificatePrefix()+name)
		existed = err == nil && resp.Deleted > 0
		return err
	})
	if err != nil {
		return false, fmt.Errorf("delete the date of the certificate: %w", err)
	}
	return existed, nil
}

// Certificates returns all saved certificates, sorted by name.
func (c *Client) Certificates(ctx context.Context) ([]model.ClientCertificate, error) {
	all, _, err := read(ctx, c, func(ctx context.Context, e *endpoint) ([]model.ClientCertificate, error) {
		resp, err := e.cl.Get(ctx, c.certificatePrefix(), clientv3.WithPrefix())
		if err != nil {
			return nil, err
		}
		return c.parseCertificates(resp.Kvs), nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the list of certificates: %w", err)
	}
	return all, nil
}

// MaxListedCertificates limits the response, because the agents read the dates with each member list.
const MaxListedCertificates = 10

// getCertificates returns the operation that reads the dates of the most urgent certificates.
func (c *Client) getCertificates() clientv3.Op {
	return clientv3.OpGet(c.certificatePrefix(), clientv3.WithPrefix(),
		clientv3.WithSort(clientv3.SortByValue, clientv3.SortAscend), clientv3.WithLimit(MaxListedCertificates))
}

// parseCertificates ignores the keys that quorumd has not written.
func (c *Client) parseCertificates(keys []*mvccpb.KeyValue) (all []model.ClientCertificate) {
	for _, kv := range keys {
		var d certificateDates
		name := strings.TrimPrefix(string(kv.Key), c.certificatePrefix())
		if json.Unmarshal(kv.Value, &d) == nil && !d.Expires.IsZero() && isApplicationName(name) {
			all = append(all, model.ClientCertificate{Name: name, Warn: d.Warn, Expires: d.Expires, CA: d.CA, Gateway: d.Gateway})
		}
	}
	return all
}
