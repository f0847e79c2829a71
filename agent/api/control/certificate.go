package control

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Certificate is the body of POST /v1/certificates. It has the dates of an application's
// certificate, or else Forget.
type Certificate struct {
	Name string `json:"name"`
	// Warn is when the agents begin to warn.
	Warn    time.Time `json:"warn,omitzero"`
	Expires time.Time `json:"expires,omitzero"`
	// CA identifies the CA, if that one has replaced another.
	CA string `json:"ca,omitempty"`
	// Gateway reports whether the certificate lacks a common name.
	Gateway bool `json:"gateway,omitempty"`
	// Forget deletes the dates that were saved for Name.
	Forget bool `json:"forget,omitempty"`
}

// NoteCertificate saves or deletes the dates of a certificate. It returns false if there were no
// dates to delete.
type NoteCertificate func(ctx context.Context, c Certificate) (known bool, err error)

func serveCertificate(w http.ResponseWriter, r *http.Request, note NoteCertificate) {
	var c Certificate
	dec := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequest))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&c); err != nil {
		reply(w, http.StatusBadRequest, Answer{Answer: fmt.Sprintf("invalid request: %.200s", err)})
		return
	}
	if c.Warn.IsZero() != c.Forget || c.Expires.IsZero() != c.Forget {
		reply(w, http.StatusBadRequest, Answer{Answer: "invalid request: must have either warn and expires, or forget"})
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), readTimeout)
	defer cancel()
	var refusal model.Refusal
	switch known, err := note(ctx, c); {
	case errors.As(err, &refusal):
		reply(w, http.StatusConflict, Answer{Answer: refusal.Text})
	case err != nil:
		reply(w, http.StatusServiceUnavailable, Answer{Answer: err.Error()})
	case !known:
		reply(w, http.StatusConflict, Answer{Answer: fmt.Sprintf("the agents know no certificate with the name %q", c.Name)})
	default:
		reply(w, http.StatusOK, Answer{OK: true})
	}
}

// NoteCertificate saves or deletes the dates of a certificate. If there are no dates to delete, the
// error is a [model.Refusal].
func (c *Client) NoteCertificate(ctx context.Context, cert Certificate) error {
	body, err := json.Marshal(cert)
	if err != nil {
		return fmt.Errorf("send request to the agent: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*readTimeout)
	defer cancel()
	var a Answer
	switch code, err := c.do(ctx, http.MethodPost, "/v1/certificates", bytes.NewReader(body), &a); {
	case err != nil:
		return err
	case code == http.StatusConflict:
		return model.Refusal{Text: a.Answer}
	case code != http.StatusOK:
		return fmt.Errorf("request to the agent failed: %s", a.Answer)
	}
	return nil
}
