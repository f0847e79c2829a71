package fakeaws

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	ttlHeader   = "X-Aws-Ec2-Metadata-Token-Ttl-Seconds"
	tokenHeader = "X-Aws-Ec2-Metadata-Token"
	maxTokenTTL = 21600 // seconds

	// InstanceRole is the role of the credentials that metadata provides.
	InstanceRole = "fakeaws-instance-role"
)

// metadata is an instance's metadata service (IMDSv2 only). Guarded by Cloud.mu.
type metadata struct {
	tokens    map[string]time.Time // expiry time of each token
	overrides map[string]*string   // by path below meta-data; nil returns 404
	userData  string
	servers   []*http.Server
}

func newMetadata(userData string) *metadata {
	return &metadata{tokens: map[string]time.Time{}, overrides: map[string]*string{}, userData: userData}
}

// SetMetadata sets the value of a path below /latest/meta-data/, for example a scheduled event or a
// target state.
func (c *Cloud) SetMetadata(id, path, value string) error {
	return c.setOverride(id, path, &value, true)
}

// HideMetadata makes a path return 404.
func (c *Cloud) HideMetadata(id, path string) error { return c.setOverride(id, path, nil, true) }

// ResetMetadata reverts SetMetadata and HideMetadata for a path.
func (c *Cloud) ResetMetadata(id, path string) error { return c.setOverride(id, path, nil, false) }

func (c *Cloud) setOverride(id, path string, value *string, set bool) error {
	path = strings.Trim(strings.TrimPrefix(path, "/latest/meta-data/"), "/")
	return c.tryUpdate(func() error {
		m := c.findInstance(id)
		if m == nil {
			return noInstances([]string{id})
		}
		if set {
			m.meta.overrides[path] = value
		} else {
			delete(m.meta.overrides, path)
		}
		return nil
	})
}

// MetadataHandler serves the metadata of one instance. After its machine has stopped, the handler
// closes connections without a response.
func (c *Cloud) MetadataHandler(id string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, body := c.metadataAnswer(w, r, id)
		c.record(Call{Service: serviceIMDS, Action: r.Method + " " + r.URL.Path, Instance: id, Status: status})
		if status == 0 {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Content-Type", "text/plain")
		w.Header().Set("Server", "EC2ws")
		w.WriteHeader(status)
		_, _ = w.Write([]byte(body)) // ignore the error, because the client may have disconnected
	})
}

// metadataAnswer returns the response to one request. If the status is 0, the connection is closed
// without a response.
func (c *Cloud) metadataAnswer(w http.ResponseWriter, r *http.Request, id string) (status int, body string) {
	f, delay := c.fault(func(f *Fault) bool {
		return (f.Service == "" || f.Service == serviceIMDS) && strings.HasPrefix(r.URL.Path, f.Action) &&
			(f.Instance == "" || f.Instance == id)
	})
	if !c.wait(r.Context(), delay) {
		return 0, ""
	}
	if f != nil {
		return f.metadataAnswer()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.findInstance(id)
	switch {
	case m == nil || m.State == Terminated || m.State == Stopped:
		return 0, ""
	case r.URL.Path == "/latest/api/token":
		return c.issueToken(w, r, m)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		return http.StatusMethodNotAllowed, ""
	}
	if expires, ok := m.meta.tokens[r.Header.Get(tokenHeader)]; !ok || !c.now().Before(expires) {
		return http.StatusUnauthorized, "401 - Unauthorized\n"
	}
	return lookUp(c.metadataTree(m), apiVersion.ReplaceAllString(r.URL.Path, ""))
}

// apiVersion matches the first part of a path. Ignition and cloud-init name a date instead of
// "latest". All versions have the same content here.
var apiVersion = regexp.MustCompile(`^/(latest|\d{4}-\d\d-\d\d)/`)

func (c *Cloud) issueToken(w http.ResponseWriter, r *http.Request, m *machine) (int, string) {
	if r.Method != http.MethodPut {
		return http.StatusMethodNotAllowed, ""
	}
	if r.Header.Get("X-Forwarded-For") != "" {
		return http.StatusForbidden, "403 - Forbidden\n" // EC2 refuses requests for a token that come through a proxy
	}
	ttl, err := strconv.Atoi(r.Header.Get(ttlHeader))
	if err != nil || ttl < 1 || ttl > maxTokenTTL {
		return http.StatusBadRequest, "400 - Bad Request\n"
	}
	now := c.now()
	maps.DeleteFunc(m.meta.tokens, func(_ string, expires time.Time) bool { return !now.Before(expires) })
	token := c.ids.session()
	m.meta.tokens[token] = now.Add(time.Duration(ttl) * time.Second)
	w.Header().Set(ttlHeader, strconv.Itoa(ttl))
	return http.StatusOK, token
}

// metadataTree returns all metadata by path below /latest/. The caller holds c.mu.
func (c *Cloud) metadataTree(m *machine) map[string]string {
	tree := map[string]string{
		"dynamic/instance-identity/document":                 c.identityDocument(m),
		"meta-data/ami-id":                                   m.ImageID,
		"meta-data/events/maintenance/scheduled":             "[]",
		"meta-data/hostname":                                 privateDNS(m.Instance),
		"meta-data/iam/security-credentials/" + InstanceRole: c.credentials(m),
		"meta-data/instance-id":                              m.ID,
		"meta-data/instance-type":                            m.Type,
		"meta-data/local-hostname":                           privateDNS(m.Instance),
		"meta-data/placement/availability-zone":              m.Zone,
		"meta-data/placement/region":                         c.cfg.Region,
	}
	if m.PrivateIP.Is4() {
		tree["meta-data/local-ipv4"] = m.PrivateIP.String()
	} else {
		tree["meta-data/ipv6"] = m.PrivateIP.String()
	}
	// cloud-init warns if an instance has no network interface.
	tree["meta-data/network/interfaces/macs/02:00:00:00:00:01/device-number"] = "0"
	if m.meta.userData != "" {
		tree["user-data"] = m.meta.userData
	}
	if m.Target != "" {
		tree["meta-data/autoscaling/target-lifecycle-state"] = m.Target
	}
	for k, v := range m.Tags {
		tree["meta-data/tags/instance/"+k] = v
	}
	for path, v := range m.meta.overrides {
		if v == nil {
			delete(tree, "meta-data/"+path)
		} else {
			tree["meta-data/"+path] = *v
		}
	}
	return tree
}

// lookUp returns the value of a path. If the path is a directory, lookUp returns the names in it.
func lookUp(tree map[string]string, path string) (int, string) {
	if v, ok := tree[path]; ok {
		return http.StatusOK, v
	}
	dir := strings.TrimSuffix(path, "/") + "/"
	names := map[string]string{}
	for k := range tree {
		if rest, ok := strings.CutPrefix(k, dir); ok {
			name, _, inner := strings.Cut(rest, "/")
			if inner {
				name += "/"
			}
			names[name] = ""
		}
	}
	if len(names) == 0 {
		return http.StatusNotFound, "404 - Not Found\n"
	}
	return http.StatusOK, strings.Join(sortedKeys(names), "\n")
}

func (c *Cloud) identityDocument(m *machine) string {
	doc := map[string]any{
		"accountId":        c.cfg.AccountID,
		"architecture":     "arm64",
		"availabilityZone": m.Zone,
		"imageId":          m.ImageID,
		"instanceId":       m.ID,
		"instanceType":     m.Type,
		"pendingTime":      m.LaunchTime.UTC().Format(time.RFC3339),
		"privateIp":        nil,
		"region":           c.cfg.Region,
		"version":          "2017-09-30",
	}
	if m.PrivateIP.Is4() {
		doc["privateIp"] = m.PrivateIP.String()
	}
	return indentJSON(doc)
}

// credentials returns fake credentials that are valid until 2099. The SDKs compare this time with
// the machine's clock, which can be far ahead of the Cloud's clock.
func (c *Cloud) credentials(m *machine) string {
	return indentJSON(map[string]any{
		"Code":            "Success",
		"Type":            "AWS-HMAC",
		"AccessKeyId":     accessKey(m.ID),
		"SecretAccessKey": "fake",
		"Token":           "fake",
		"LastUpdated":     m.LaunchTime.UTC().Format(time.RFC3339),
		"Expiration":      "2099-12-31T00:00:00Z",
	})
}

func indentJSON(v map[string]any) string {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil { // cannot happen, because v contains only strings and nil
		return err.Error()
	}
	return string(b)
}

func privateDNS(m Instance) string {
	return fmt.Sprintf("ip-%s.ec2.internal", strings.NewReplacer(".", "-", ":", "-").Replace(m.PrivateIP.String()))
}

func sortedKeys(m map[string]string) []string { return slices.Sorted(maps.Keys(m)) }
