package control

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// AcceptLoss settles the breaks that were seen up to a time.
type AcceptLoss func(ctx context.Context, seenUpTo time.Time) error

// acceptedLoss is the body of POST /v1/accept-loss.
type acceptedLoss struct {
	Seen time.Time `json:"seen"`
}

func serveAcceptLoss(w http.ResponseWriter, r *http.Request, accept AcceptLoss) {
	var loss acceptedLoss
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequest)).Decode(&loss); err != nil || loss.Seen.IsZero() {
		reply(w, http.StatusBadRequest, Answer{Answer: "invalid request: must have the field seen of a break in the status"})
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), readTimeout)
	defer cancel()
	if err := accept(ctx, loss.Seen); err != nil {
		reply(w, http.StatusServiceUnavailable, Answer{Answer: err.Error()})
		return
	}
	reply(w, http.StatusOK, Answer{OK: true})
}

// AcceptLoss sends the request of quorumd accept-loss. A break that was seen later stays open.
func (c *Client) AcceptLoss(ctx context.Context, seenUpTo time.Time) error {
	body, err := json.Marshal(acceptedLoss{seenUpTo})
	if err != nil {
		return fmt.Errorf("send request to the agent: %w", err)
	}
	var a Answer
	code, err := c.do(ctx, http.MethodPost, "/v1/accept-loss", bytes.NewReader(body), &a)
	if err == nil && code != http.StatusOK {
		return errors.New(a.Answer)
	}
	return err
}
