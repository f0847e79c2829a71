package fakeaws

import (
	"bytes"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	serviceAutoScaling = "autoscaling"
	serviceEC2         = "ec2"
	serviceSSM         = "ssm"
	serviceIMDS        = "imds"

	versionAutoScaling = "2011-01-01"
	versionEC2         = "2016-11-15"

	maxRequest = 1 << 20 // bytes of a request's body
)

// Handler serves the APIs at / and the admin API under /_fake/.
func (c *Cloud) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/_fake/", c.admin)
	mux.HandleFunc(route53Path, c.serveAPI)
	mux.HandleFunc(route53Path+"/{$}", c.serveAPI) // boto3 adds a slash
	mux.HandleFunc("/", c.serveAPI)
	return mux
}

// request is a parsed API request.
type request struct {
	service   string
	action    string
	id        string
	form      url.Values
	body      []byte // the body of a request to SSM or Route 53, which is not a form
	accessKey string
	instance  string // the calling instance, if its credentials are from metadata
}

// caller returns the caller's name for the event log.
func (r *request) caller() string {
	if r.instance != "" {
		return r.instance
	}
	return r.accessKey
}

// answer is the response to an API request.
type answer struct {
	status int
	code   string // error code for the log of calls, if any
	body   []byte
	cut    bool // close the connection without a response
}

func (c *Cloud) serveAPI(w http.ResponseWriter, r *http.Request) {
	req := c.parse(w, r)
	a := c.respond(r, req)
	call := Call{Service: req.service, Action: req.action, Instance: req.instance, AccessKey: req.accessKey,
		Group: req.form.Get("AutoScalingGroupName"), Status: a.status, Code: a.code}
	if call.Group == "" {
		call.Group = req.form.Get("AutoScalingGroupNames.member.1")
	}
	c.record(call)
	if a.cut {
		panic(http.ErrAbortHandler)
	}
	w.Header().Set("Content-Type", "text/xml;charset=UTF-8")
	if req.service == serviceSSM {
		w.Header().Set("Content-Type", "application/x-amz-json-1.1")
	}
	w.Header().Set("X-Amzn-Requestid", req.id)
	w.WriteHeader(a.status)
	_, _ = w.Write(a.body) // ignore the error, because the client may have disconnected
}

// credential matches the credential of a Signature Version 4 header:
// key/date/region/service/aws4_request.
var credential = regexp.MustCompile(`Credential=([^/,\s]+)/[^/]+/[^/]+/([^/]+)/aws4_request`)

// parse reads an API request. It never fails. An invalid request gets its error later, in the
// format of the service.
func (c *Cloud) parse(w http.ResponseWriter, r *http.Request) *request {
	r.Body = http.MaxBytesReader(w, r.Body, maxRequest)
	_ = r.ParseForm() // ignore the error, because an invalid parameter counts as missing
	req := &request{form: r.Form, action: r.Form.Get("Action")}
	c.mu.Lock()
	req.id = c.ids.request()
	c.mu.Unlock()
	scope := ""
	if m := credential.FindStringSubmatch(r.Header.Get("Authorization")); m != nil {
		req.accessKey, scope = m[1], m[2]
		req.instance = InstanceOfKey(req.accessKey)
	}
	switch v := r.Form.Get("Version"); {
	case scope == serviceSSM:
		req.service, req.action = serviceSSM, ssmAction(r)
		req.body, _ = io.ReadAll(r.Body) // ignore the error, because performSSM rejects an incomplete body
	case scope == serviceRoute53:
		req.service, req.action = serviceRoute53, route53Action(r)
		req.body, _ = io.ReadAll(r.Body) // ignore the error, because changeRecord rejects an incomplete body
	case v == versionAutoScaling:
		req.service = serviceAutoScaling
	case v == versionEC2 || scope == serviceEC2:
		req.service = serviceEC2
	default:
		req.service = serviceAutoScaling
	}
	return req
}

// respond applies the active faults and runs the action.
func (c *Cloud) respond(r *http.Request, req *request) answer {
	f, delay := c.fault(func(f *Fault) bool {
		return (f.Service == "" || f.Service == req.service) && (f.Action == "" || f.Action == req.action) &&
			(f.Instance == "" || f.Instance == req.instance)
	})
	if !c.wait(r.Context(), delay) {
		return answer{cut: true}
	}
	if f == nil {
		return c.perform(req)
	}
	switch f.Kind {
	case Cut:
		return answer{cut: true}
	case LostAnswer:
		c.perform(req)
		return answer{cut: true}
	case Malformed:
		return answer{status: http.StatusOK, body: []byte("<" + req.action + "Response><" + req.action + "Res")}
	}
	return formatError(req, f.apiError(req.service, req.action))
}

func (c *Cloud) perform(req *request) answer {
	if req.accessKey == "" {
		return formatError(req, &Error{http.StatusForbidden, "MissingAuthenticationToken", "Missing Authentication Token"})
	}
	var result any
	var err error
	switch req.service {
	case serviceEC2:
		result, err = c.performEC2(req)
	case serviceSSM:
		result, err = c.performSSM(req)
	case serviceRoute53:
		result, err = c.performRoute53(req)
	default:
		result, err = c.performAutoScaling(req)
	}
	if err != nil {
		return formatError(req, asError(err))
	}
	return formatResult(req, result)
}

func unknownAction(req *request) error {
	if req.action == "" {
		return &Error{http.StatusBadRequest, "MissingAction", "The request must contain the parameter Action"}
	}
	if req.service == serviceEC2 {
		return &Error{http.StatusBadRequest, "InvalidAction",
			"The action " + req.action + " is not valid for this web service."}
	}
	return &Error{http.StatusBadRequest, "InvalidAction",
		"Could not find operation " + req.action + " for version " + req.form.Get("Version")}
}

// formatResult returns a result in the format of its service. A nil result is an empty element.
func formatResult(req *request, result any) answer {
	if req.service == serviceSSM {
		return asJSON(http.StatusOK, "", result)
	}
	var b bytes.Buffer
	b.WriteString(xml.Header)
	e := xml.NewEncoder(&b)
	root := xml.StartElement{Name: xml.Name{Local: req.action + "Response"}}
	meta := struct {
		RequestID string `xml:"RequestId"`
	}{req.id}
	var err error
	if req.service == serviceEC2 {
		root.Attr = xmlns("http://ec2.amazonaws.com/doc/" + versionEC2 + "/")
		err = e.EncodeElement(result, root)
	} else if req.service == serviceRoute53 {
		root.Attr = xmlns(route53XML)
		err = e.EncodeElement(result, root)
	} else {
		root.Attr = xmlns("http://autoscaling.amazonaws.com/doc/" + versionAutoScaling + "/")
		inner := xml.StartElement{Name: xml.Name{Local: req.action + "Result"}}
		if result == nil {
			result = struct{}{}
		}
		_, none := result.(noResult)
		err = firstError(
			func() error { return e.EncodeToken(root) },
			func() error {
				if none {
					return nil
				}
				return e.EncodeElement(result, inner)
			},
			func() error {
				return e.EncodeElement(meta, xml.StartElement{Name: xml.Name{Local: "ResponseMetadata"}})
			},
			func() error { return e.EncodeToken(root.End()) },
			e.Flush,
		)
	}
	if err != nil {
		return formatError(req, asError(err))
	}
	return answer{status: http.StatusOK, body: b.Bytes()}
}

// formatError returns an error in the format of its service.
func formatError(req *request, e *Error) answer {
	if req.service == serviceSSM {
		return asJSON(e.Status, e.Code, map[string]string{"__type": e.Code, "message": e.Message})
	}
	type wireError struct {
		Type    string `xml:",omitempty"`
		Code    string
		Message string
	}
	w := wireError{Code: e.Code, Message: e.Message}
	var v any
	if req.service == serviceEC2 {
		v = struct {
			XMLName   xml.Name    `xml:"Response"`
			Errors    []wireError `xml:"Errors>Error"`
			RequestID string
		}{Errors: []wireError{w}, RequestID: req.id}
	} else {
		w.Type = "Sender"
		if e.Status >= 500 {
			w.Type = "Receiver"
		}
		v = struct {
			XMLName   xml.Name `xml:"http://autoscaling.amazonaws.com/doc/2011-01-01/ ErrorResponse"`
			Error     wireError
			RequestID string `xml:"RequestId"`
		}{Error: w, RequestID: req.id}
	}
	body, err := xml.Marshal(v)
	if err != nil { // cannot happen, because v contains only strings
		body = []byte(err.Error())
	}
	return answer{status: e.Status, code: e.Code, body: append([]byte(xml.Header), body...)}
}

func xmlns(uri string) []xml.Attr {
	return []xml.Attr{{Name: xml.Name{Local: "xmlns"}, Value: uri}}
}

func firstError(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// list returns the values of the parameters prefix.1, prefix.2, ...
func (r *request) list(prefix string) []string {
	var out []string
	for n := 1; ; n++ {
		v, ok := r.form[prefix+"."+strconv.Itoa(n)]
		if !ok {
			return out
		}
		out = append(out, v[0])
	}
}

// need returns a parameter, or an error if it is missing.
func (r *request) need(name string) (string, error) {
	if v := r.form.Get(name); v != "" {
		return v, nil
	}
	return "", invalid("1 validation error detected: Value null at '%s' failed to satisfy constraint: "+
		"Member must not be null", strings.ToLower(name[:1])+name[1:])
}

// number returns an integer parameter, or fallback if it is missing.
func (r *request) number(name string, fallback int) (int, error) {
	v := r.form.Get(name)
	if v == "" {
		return fallback, nil
	}
	n, err := strconv.Atoi(v)
	if err != nil {
		return 0, &Error{http.StatusBadRequest, "MalformedInput", "Invalid value for " + name}
	}
	return n, nil
}

// boolean returns a boolean parameter, or fallback if it is missing.
func (r *request) boolean(name string, fallback bool) (bool, error) {
	v := r.form.Get(name)
	if v == "" {
		return fallback, nil
	}
	b, err := strconv.ParseBool(v)
	if err != nil {
		return false, &Error{http.StatusBadRequest, "MalformedInput", "Invalid value for " + name}
	}
	return b, nil
}

// needBoolean returns a boolean parameter, or an error if it is missing.
func (r *request) needBoolean(name string) (bool, error) {
	if _, err := r.need(name); err != nil {
		return false, err
	}
	return r.boolean(name, false)
}

// optionalNumber returns an integer parameter, or nil if it is missing.
func (r *request) optionalNumber(name string) (*int, error) {
	if r.form.Get(name) == "" {
		return nil, nil
	}
	n, err := r.number(name, 0)
	return &n, err
}

// allowOnly returns an error if the request has any other parameter, because the emulator would
// silently ignore it.
func (r *request) allowOnly(names ...string) error {
	for key := range r.form {
		known := key == "Action" || key == "Version" || slices.ContainsFunc(names, func(n string) bool {
			return key == n || strings.HasPrefix(key, n+".member.")
		})
		if !known {
			return invalid("%s: the emulator does not support parameter %s", r.action, key)
		}
	}
	return nil
}

// filter is one filter of a Describe call. One of its values must match.
type filter struct {
	name   string
	values []string
}

// filters returns the filters of a request. Filter N has its name in the parameter prefix.N.Name,
// and its values in prefix.N.values.1, prefix.N.values.2, ...
func (r *request) filters(prefix, values string) []filter {
	var out []filter
	for n := 1; ; n++ {
		p := prefix + "." + strconv.Itoa(n)
		name := r.form.Get(p + ".Name")
		if name == "" {
			return out
		}
		out = append(out, filter{name, r.list(p + "." + values)})
	}
}

// timestamp returns a time in AWS's format.
func timestamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }
