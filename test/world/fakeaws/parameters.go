package fakeaws

import (
	"cmp"
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// parameter is a text, a secret or the id of an image in SSM's Parameter Store.
type parameter struct {
	Name, Type, Value string
	Version           int
	keyID             string
}

// Parameter returns the value of an SSM parameter, or "" if it does not exist.
func (c *Cloud) Parameter(name string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.parameters[name].Value
}

// SetParameter creates or overwrites an SSM parameter, as an operator does. An existing one keeps
// its type. An empty value deletes the parameter.
func (c *Cloud) SetParameter(name, value string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if value == "" {
		delete(c.parameters, name)
		return
	}
	kind := cmp.Or(c.parameters[name].Type, "SecureString")
	if strings.HasPrefix(value, "ami-") {
		kind = "String"
	}
	c.parameters[name] = parameter{Name: name, Type: kind, Value: value, Version: c.parameters[name].Version + 1}
}

// launchImage returns the id of the image for the group's next instance.
func (c *Cloud) launchImage(g *group) string {
	if name, ok := strings.CutPrefix(g.ImageID, "resolve:ssm:"); ok {
		return c.parameters[name].Value
	}
	return g.ImageID
}

// ssmInput contains the fields of all supported requests to SSM, which are JSON.
type ssmInput struct {
	Tier                      string
	Name, Value, Type         string
	DataType                  string
	KeyID                     *string `json:"KeyId"`
	Overwrite, WithDecryption bool
	ParameterFilters          []struct {
		Key    string
		Values []string
	}
}

var parameterName = regexp.MustCompile(`^([\w.-]+|(/[\w.-]+){1,15})$`)

// check returns the error with which SSM refuses an invalid request, or nil.
func (in ssmInput) check(action string) *Error {
	var problem string
	switch put := action == "PutParameter"; {
	case action == "DescribeParameters":
		return nil
	case in.Name == "" || len(in.Name) > 2048:
		problem = "'name' must have a length from 1 to 2048"
	case put && !parameterName.MatchString(in.Name):
		problem = "'name' must be a word or a path that begins with a slash"
	case put && in.Value == "":
		problem = "'value' must not be empty"
	case put && !slices.Contains([]string{"", "text", "aws:ec2:image", "aws:ssm:integration"}, in.DataType):
		problem = "'dataType' is not supported"
	case put && in.KeyID != nil && (*in.KeyID == "" || in.Type != "SecureString"):
		problem = "'keyId' must not be empty, and is only for a SecureString"
	default:
		return nil
	}
	return &Error{http.StatusBadRequest, "ValidationException", problem}
}

var errSSM = &Error{http.StatusBadRequest, "ValidationException", "the emulator only supports GetParameter, DescribeParameters by name, and PutParameter of a String, a SecureString or an image"}

// performSSM reads or writes a parameter. The response is JSON.
func (c *Cloud) performSSM(req *request) (any, error) {
	var in ssmInput
	if err := json.Unmarshal(req.body, &in); err != nil {
		return nil, &Error{http.StatusBadRequest, "SerializationException", err.Error()}
	}
	if err := in.check(req.action); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p, exists := c.parameters[in.Name]
	switch {
	case req.action == "PutParameter":
		return c.putParameter(in)
	case req.action == "GetParameter" && !exists:
		return nil, &Error{http.StatusBadRequest, "ParameterNotFound", ""}
	case req.action == "GetParameter" && (in.WithDecryption || p.Type == "String"):
		return map[string]any{"Parameter": p}, nil
	case req.action == "GetParameter":
		p.Value = "encrypted"
		return map[string]any{"Parameter": p}, nil
	case req.action == "DescribeParameters" && len(in.ParameterFilters) == 1 && in.ParameterFilters[0].Key == "Name":
		return c.describeParameters(in.ParameterFilters[0].Values), nil
	}
	return nil, errSSM
}

// describeParameters returns the KMS keys of the parameters with these names. The caller holds c.mu.
func (c *Cloud) describeParameters(names []string) map[string][]map[string]string {
	var found []map[string]string
	for _, name := range names {
		if p, exists := c.parameters[name]; exists {
			found = append(found, map[string]string{"Name": name, "Type": p.Type, "KeyId": cmp.Or(p.keyID, "alias/aws/ssm")})
		}
	}
	return map[string][]map[string]string{"Parameters": found}
}

// ParameterKey returns the KMS key with which a secret was written, or "" for the key of AWS.
func (c *Cloud) ParameterKey(name string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.parameters[name].keyID
}

// putParameter writes a text, a secret, or the id of an image. The caller holds c.mu.
func (c *Cloud) putParameter(in ssmInput) (any, error) {
	old, exists := c.parameters[in.Name]
	known := true
	switch {
	case in.DataType == "aws:ec2:image" && in.Type == "String" && in.Overwrite:
		// AWS checks the image later. If the image does not exist, the parameter keeps its old value.
		known = slices.ContainsFunc(c.images, func(i image) bool { return i.id == in.Value }) && !slices.Contains(c.deregistered, in.Value)
	case in.Type != "SecureString" && (in.Type != "String" || in.DataType != ""):
		return nil, errSSM
	case exists && !in.Overwrite:
		return nil, &Error{http.StatusBadRequest, "ParameterAlreadyExists", "The parameter already exists. To overwrite this value, set the overwrite option in the request to true."}
	case len(in.Value) > 8192:
		return nil, &Error{http.StatusBadRequest, "ValidationException", "Advanced tier parameters support a maximum parameter value of 8192 characters."}
	case len(in.Value) > 4096 && in.Tier != "Intelligent-Tiering" && in.Tier != "Advanced":
		return nil, &Error{http.StatusBadRequest, "ValidationException", "Standard tier parameters support a maximum parameter value of 4096 characters."}
	}
	if known {
		p := parameter{Name: in.Name, Type: in.Type, Value: in.Value, Version: old.Version + 1}
		if in.KeyID != nil {
			p.keyID = *in.KeyID
		}
		c.parameters[in.Name] = p
	}
	return map[string]any{"Version": old.Version + 1, "Tier": "Standard"}, nil
}

// ssmAction returns the operation that a request to SSM names, or "".
func ssmAction(r *http.Request) string {
	action, _ := strings.CutPrefix(r.Header.Get("X-Amz-Target"), "AmazonSSM.")
	return action
}

// asJSON returns a result in the format of SSM.
func asJSON(status int, code string, v any) answer {
	body, err := json.Marshal(v)
	if err != nil { // cannot happen, because v contains only strings and numbers
		body = []byte(err.Error())
	}
	return answer{status: status, code: code, body: body}
}
