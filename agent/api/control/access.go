package control

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/quorumd/quorumd/agent/etcd/grants"
	"github.com/quorumd/quorumd/agent/model"
)

// accessTimeout limits a change of access, which has many calls to etcd.
const accessTimeout = time.Minute

// AccessRequest is the body of POST /v1/access. With none of its first three fields, it asks for the list.
type AccessRequest struct {
	Grant  *grants.Grant     `json:"grant,omitempty"`
	Revoke string            `json:"revoke,omitempty"`
	Admit  *grants.Admission `json:"admit,omitempty"`
	// EndWatches makes Revoke also request a restart of each member, so that an interruption cannot separate the two.
	EndWatches bool `json:"end_watches,omitempty"`
	// Check only returns the outcome that Grant or Revoke would have.
	Check bool `json:"check,omitempty"`
}

// AccessAnswer is the response.
type AccessAnswer struct {
	grants.Outcome
	List     grants.List `json:"list,omitzero"`
	Restarts Restarts    `json:"restarts,omitzero"`
	// Again asks for the same request when Restarts have ended. NoRestarts is why they were not requested.
	Again      bool   `json:"again,omitempty"`
	NoRestarts string `json:"no_restarts,omitempty"`
	// Answer is the error.
	Answer string `json:"answer,omitempty"`
}

// Access serves an [AccessRequest]. An error can be a [model.Refusal].
type Access func(context.Context, AccessRequest) (AccessAnswer, error)

// ErrNoAccess is the error of an agent that lacks this request.
var ErrNoAccess = errors.New("the running agent is of a release without quorumd access: upgrade and restart it")

func serveAccess(w http.ResponseWriter, r *http.Request, access Access) {
	var req AccessRequest
	dec := json.NewDecoder(http.MaxBytesReader(w, r.Body, 64*maxRequest))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&req); err != nil {
		reply(w, http.StatusBadRequest, Answer{Answer: fmt.Sprintf("invalid request: %.200s", err)})
		return
	}
	// A change continues if the operator interrupts the command.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), accessTimeout)
	defer cancel()
	var refusal model.Refusal
	switch a, err := access(ctx, req); {
	case errors.As(err, &refusal):
		reply(w, http.StatusConflict, Answer{Answer: refusal.Text})
	case err != nil:
		reply(w, http.StatusServiceUnavailable, Answer{Answer: err.Error()})
	default:
		reply(w, http.StatusOK, a)
	}
}

// Access sends a request about the applications' access.
func (c *Client) Access(ctx context.Context, r AccessRequest) (a AccessAnswer, err error) {
	body, err := json.Marshal(r)
	if err != nil {
		return a, fmt.Errorf("send request to the agent: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, accessTimeout+2*readTimeout)
	defer cancel()
	switch code, err := c.do(ctx, http.MethodPost, "/v1/access", bytes.NewReader(body), &a); {
	case code == http.StatusNotFound, code == http.StatusMethodNotAllowed:
		return a, ErrNoAccess
	case err != nil:
		return a, err
	case code == http.StatusConflict:
		return a, model.Refusal{Text: a.Answer}
	case code != http.StatusOK:
		return a, errors.New(a.Answer)
	}
	return a, nil
}
