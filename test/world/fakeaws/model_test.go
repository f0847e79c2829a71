package fakeaws

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestInvalidRequests checks that the emulator refuses requests to Route 53 and SSM that AWS's API
// model does not allow.
func TestInvalidRequests(t *testing.T) {
	cloud := newRig(t, Config{}, groupWithoutHooks(0)).cloud
	record := func(fields, records string) string {
		return `<ChangeResourceRecordSetsRequest xmlns="` + route53XML + `"><ChangeBatch><Changes><Change><Action>UPSERT</Action>` +
			`<ResourceRecordSet><Name>etcd.example.com</Name>` + fields + `<ResourceRecords><ResourceRecord>` + records +
			`</ResourceRecord></ResourceRecords></ResourceRecordSet></Change></Changes></ChangeBatch></ChangeResourceRecordSetsRequest>`
	}
	const (
		fields, next  = "<Type>A</Type><TTL>10</TTL>", "</ResourceRecord><ResourceRecord>"
		first, second = "<Value>10.0.0.1</Value>", "<Value>10.0.0.2</Value>"
	)
	for _, c := range []struct{ service, body, code string }{
		{serviceRoute53, record(fields, first+next+second), ""},
		{serviceRoute53, record(fields, first+second), "InvalidInput"},
		{serviceRoute53, record(fields, ""), "InvalidInput"},
		{serviceRoute53, record("<Type>A</Type>", first), "InvalidInput"},
		{serviceRoute53, record(fields, first+next+first), "InvalidChangeBatch"},
		{serviceRoute53, record("<Type>AAAA</Type><TTL>10</TTL>", first), "InvalidChangeBatch"},
		{serviceSSM, `{"Name":"/etcd/ca","Type":"SecureString","Value":"a","KeyId":"alias/etcd"}`, ""},
		{serviceSSM, `{"Type":"SecureString","Value":"a"}`, "ValidationException"},
		{serviceSSM, `{"Name":"etcd/ca","Type":"SecureString","Value":"a"}`, "ValidationException"},
		{serviceSSM, `{"Name":"/a","Type":"SecureString"}`, "ValidationException"},
		{serviceSSM, `{"Name":"/a","Type":"SecureString","Value":"a","KeyId":""}`, "ValidationException"},
		{serviceSSM, `{"Name":"/a","Type":"SecureString","Value":"a","DataType":"pem"}`, "ValidationException"},
	} {
		path := map[string]string{serviceRoute53: "/2013-04-01/hostedzone/Z0123/rrset", serviceSSM: "/"}[c.service]
		r := httptest.NewRequest(http.MethodPost, path, strings.NewReader(c.body))
		r.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential=AKIAOPERATOR/20260101/us-east-1/"+c.service+"/aws4_request")
		r.Header.Set("X-Amz-Target", "AmazonSSM.PutParameter")
		w := httptest.NewRecorder()
		cloud.Handler().ServeHTTP(w, r)
		if (w.Code == http.StatusOK) != (c.code == "") || !strings.Contains(w.Body.String(), c.code) {
			t.Errorf("%s: the response is %d %s, want the error %q", c.body, w.Code, w.Body, c.code)
		}
	}
}
