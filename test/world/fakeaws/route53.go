package fakeaws

import (
	"encoding/xml"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

const (
	serviceRoute53 = "route53"
	// route53Path is the path of the two calls of Route 53 that the emulator supports:
	// ListResourceRecordSets (GET) and ChangeResourceRecordSets (POST). Both ignore the zone. Each
	// name has only one record, with either IPv4 addresses (A) or IPv6 addresses (AAAA).
	route53Path = "/2013-04-01/hostedzone/{zone}/rrset"
	route53XML  = "https://route53.amazonaws.com/doc/2013-04-01/"
)

// recordSet is an address record in the format of Route 53.
type recordSet struct {
	Name    string
	Type    string
	TTL     *int32
	Records []resourceRecord `xml:"ResourceRecords>ResourceRecord"`
}

// resourceRecord must have exactly one value. The field is a slice, so that check notices a second
// value.
type resourceRecord struct{ Value []string }

// check returns the error with which Route 53 refuses the record, or nil.
func (s recordSet) check() *Error {
	if s.Name == "" || s.TTL == nil || *s.TTL < 0 || len(s.Records) == 0 {
		return invalidInput("Invalid request: a record needs Name, Type, TTL and at least one ResourceRecord")
	}
	seen := map[netip.Addr]bool{}
	for _, r := range s.Records {
		if len(r.Value) != 1 {
			return invalidInput("Invalid XML ; a ResourceRecord has %d elements 'Value', expected 1", len(r.Value))
		}
		a, err := netip.ParseAddr(r.Value[0])
		if err != nil || a.Is4() != (s.Type == "A") || a.Is6() != (s.Type == "AAAA") || seen[a] {
			return &Error{http.StatusBadRequest, "InvalidChangeBatch", fmt.Sprintf("Invalid or duplicate Resource Record %q for type %s", r.Value[0], s.Type)}
		}
		seen[a] = true
	}
	return nil
}

func invalidInput(format string, args ...any) *Error {
	return &Error{http.StatusBadRequest, "InvalidInput", fmt.Sprintf(format, args...)}
}

// AddressRecord returns the addresses of a DNS name. Unlike in real DNS, a change is visible
// immediately.
func (c *Cloud) AddressRecord(name string) (addresses []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.records[fqdn(name)].Records {
		addresses = append(addresses, r.Value...)
	}
	return addresses
}

// fqdn returns a name as Route 53 stores it.
func fqdn(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) + "." }

// route53Action returns the operation that a request to Route 53 names, or "".
func route53Action(r *http.Request) string {
	if r.PathValue("zone") == "" {
		return ""
	}
	return map[string]string{http.MethodGet: "ListResourceRecordSets", http.MethodPost: "ChangeResourceRecordSets"}[r.Method]
}

// performRoute53 reads or writes a record.
func (c *Cloud) performRoute53(req *request) (any, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch req.action {
	case "ListResourceRecordSets":
		return c.listRecords(req)
	case "ChangeResourceRecordSets":
		return c.changeRecord(req)
	}
	return nil, unknownAction(req)
}

// listRecords returns the record of the requested name, and the records after it. So the first
// record can have another name. The caller holds c.mu.
func (c *Cloud) listRecords(req *request) (any, error) {
	out := struct {
		Sets           []recordSet `xml:"ResourceRecordSets>ResourceRecordSet"`
		IsTruncated    bool
		NextRecordName string `xml:",omitempty"`
		NextRecordType string `xml:",omitempty"`
		MaxItems       int
	}{MaxItems: 300}
	if text := req.form.Get("maxitems"); text != "" {
		var err error
		if out.MaxItems, err = strconv.Atoi(text); err != nil || out.MaxItems < 1 {
			return nil, invalidInput("Invalid value %q for maxitems", text)
		}
	}
	if req.form.Has("type") && !req.form.Has("name") {
		return nil, invalidInput("The parameter type requires the parameter name")
	}
	for _, name := range slices.Sorted(maps.Keys(c.records)) {
		if name < fqdn(req.form.Get("name")) {
			continue
		}
		if len(out.Sets) == out.MaxItems {
			out.IsTruncated, out.NextRecordName, out.NextRecordType = true, name, c.records[name].Type
			break
		}
		out.Sets = append(out.Sets, c.records[name])
	}
	return out, nil
}

// changeRecord creates or replaces a record. The caller holds c.mu.
func (c *Cloud) changeRecord(req *request) (any, error) {
	var in struct {
		XMLName xml.Name `xml:"https://route53.amazonaws.com/doc/2013-04-01/ ChangeResourceRecordSetsRequest"`
		Changes []struct {
			Action            string
			ResourceRecordSet recordSet
		} `xml:"ChangeBatch>Changes>Change"`
	}
	if err := xml.Unmarshal(req.body, &in); err != nil {
		return nil, invalidInput("Invalid XML ; %v", err)
	}
	if len(in.Changes) != 1 || in.Changes[0].Action != "UPSERT" {
		return nil, invalidInput("the emulator supports only one change with the action UPSERT")
	}
	set := in.Changes[0].ResourceRecordSet
	if err := set.check(); err != nil {
		return nil, err
	}
	set.Name = fqdn(set.Name)
	c.records[set.Name] = set
	return struct {
		ID          string `xml:"ChangeInfo>Id"`
		Status      string `xml:"ChangeInfo>Status"`
		SubmittedAt string `xml:"ChangeInfo>SubmittedAt"`
	}{"/change/" + req.id, "PENDING", timestamp(c.cfg.Clock.Now())}, nil
}
