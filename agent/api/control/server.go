package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/model"
)

const (
	// submitTimeout is longer than one minute, after which the agent itself returns an error. So
	// the client gets this error, which contains the reason for the delay.
	submitTimeout = 70 * time.Second
	maxRequest    = 4 << 10 // bytes of a request's body
	maxWhy        = 500     // bytes of the reason in a request
	// readTimeout limits a call to etcd, in which the client tries several members if necessary.
	readTimeout = 10 * time.Second
)

// Submit passes a request to the agent, and waits until the agent has completed or refused it. An
// error means that the outcome is unknown.
type Submit func(ctx context.Context, r model.Request) (model.AnswerRequest, error)

// ReadLocks reads the current locks of all groups from etcd.
type ReadLocks func(ctx context.Context) ([]model.Lock, error)

// RequestDefrags requests the defragmentation of all members, and returns their instances.
type RequestDefrags func(ctx context.Context) ([]model.InstanceID, error)

// Agent contains the functions that the socket serves.
type Agent struct {
	// Status returns the newest status, or nil before the agent's first decision.
	Status func() *peer.Status
	// Waiting returns what the agent waits for before its first decision.
	Waiting func() string
	Submit  Submit
	Locks   ReadLocks
	Events  ReadEvents
	Backup  MakeBackup
	Defrags RequestDefrags

	Restarts    RequestRestarts
	Withdraw    WithdrawRequests
	Certificate NoteCertificate
	Access      Access
	AcceptLoss  AcceptLoss
	CA          CAChanger
	// AcceptRecovery ends the warning about the recovery of one lost cluster.
	AcceptRecovery func(ctx context.Context, lost model.ClusterID) error
	// QuietWarnings returns the warnings that only quorumd doctor shows.
	QuietWarnings func() []model.Warning
	// Headline returns the first two lines of quorumd status before the agent's first decision. It can be nil.
	Headline func() peer.Cluster
}

// Request is the body of POST /v1/requests. [model.RequestKind] describes the fields of each kind.
type Request struct {
	Kind     string `json:"kind"`
	Why      string `json:"why,omitempty"`
	Waits    bool   `json:"waits,omitempty"`
	Instance string `json:"instance,omitempty"`
	Revision int64  `json:"revision,omitempty"`
	Slots    int    `json:"slots,omitempty"`
	// Until is when a pause of reboots ends.
	Until time.Time `json:"until,omitzero"`
	// Snapshot has the format that 'quorumd backup list --output json' prints.
	Snapshot *backup.Snapshot `json:"snapshot,omitempty"`
	// Newest reports whether the operator has named no snapshot. OtherCluster is the flag
	// --other-cluster.
	Newest       bool `json:"newest,omitempty"`
	OtherCluster bool `json:"other_cluster,omitempty"`
	// LogEnd is set if the operator has accepted a gap. It is where the data ends, or zero for the snapshot alone.
	LogEnd *model.LogPoint `json:"log_end,omitempty"`
	// Abandon has the ids of instances, separated by commas.
	Abandon string `json:"abandon,omitempty"`
	Discard bool   `json:"discard,omitempty"`
}

// Answer is the body of the response to a Request.
type Answer struct {
	OK bool `json:"ok"`
	// Reason is set if the request was refused.
	Reason string `json:"reason,omitempty"`
	Answer string `json:"answer"`
}

// Locks is the response to GET /v1/locks.
type Locks struct {
	Version int         `json:"version"`
	Locks   []peer.Lock `json:"locks"`
}

// NewServer creates the server of the control socket. The caller passes a listener from [Listen] to
// the server's method Serve.
func NewServer(a Agent) *http.Server {
	mux := http.NewServeMux()
	status := peer.Handler(a.Status)
	mux.Handle("/", status)
	mux.HandleFunc("GET /v1/status", func(w http.ResponseWriter, r *http.Request) {
		if a.Status() == nil {
			http.Error(w, a.Waiting(), http.StatusServiceUnavailable)
			return
		}
		status.ServeHTTP(w, r)
	})
	mux.HandleFunc("GET /v1/waiting", func(w http.ResponseWriter, _ *http.Request) { serveWaiting(w, a) })
	mux.HandleFunc("POST /v1/requests", func(w http.ResponseWriter, r *http.Request) { serveRequest(w, r, a.Submit) })
	mux.HandleFunc("POST /v1/backups", func(w http.ResponseWriter, r *http.Request) { serveBackup(w, r, a.Backup) })
	mux.HandleFunc("POST /v1/defrags", func(w http.ResponseWriter, r *http.Request) { serveDefrags(w, r, a.Defrags) })
	mux.HandleFunc("POST /v1/restarts", func(w http.ResponseWriter, r *http.Request) { serveRestarts(w, r, a.Restarts) })
	mux.HandleFunc("POST /v1/cancel", func(w http.ResponseWriter, r *http.Request) { serveCancel(w, r, a.Withdraw) })
	mux.HandleFunc("POST /v1/certificates", func(w http.ResponseWriter, r *http.Request) { serveCertificate(w, r, a.Certificate) })
	mux.HandleFunc("POST /v1/access", func(w http.ResponseWriter, r *http.Request) { serveAccess(w, r, a.Access) })
	mux.HandleFunc("POST /v1/accept-loss", func(w http.ResponseWriter, r *http.Request) { serveAcceptLoss(w, r, a) })
	mux.HandleFunc("GET /v1/ca", func(w http.ResponseWriter, r *http.Request) { serveCA(w, r, a.CA) })
	mux.HandleFunc("POST /v1/ca/end", func(w http.ResponseWriter, r *http.Request) { serveEndOldCA(w, r, a.CA) })
	mux.HandleFunc("GET /v1/locks", func(w http.ResponseWriter, r *http.Request) { serveLocks(w, r, a.Locks) })
	mux.HandleFunc("GET /v1/events", func(w http.ResponseWriter, r *http.Request) { serveEvents(w, r, a.Events) })
	mux.HandleFunc("GET /v1/quiet-warnings", func(w http.ResponseWriter, _ *http.Request) { serveQuietWarnings(w, a.QuietWarnings) })
	return &http.Server{
		Handler:           mux,
		ReadHeaderTimeout: 2 * time.Second,
		ReadTimeout:       5 * time.Second,
		WriteTimeout:      submitTimeout + 10*time.Second,
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    8 << 10,
	}
}

func serveRequest(w http.ResponseWriter, r *http.Request, submit Submit) {
	req, err := readRequest(http.MaxBytesReader(w, r.Body, maxRequest))
	if err != nil {
		reply(w, http.StatusBadRequest, Answer{Answer: err.Error()})
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), submitTimeout)
	defer cancel()
	a, err := submit(ctx, req)
	switch {
	case err != nil:
		reply(w, http.StatusServiceUnavailable, Answer{Answer: err.Error()})
	case !a.OK:
		reply(w, http.StatusConflict, Answer{Reason: string(a.Reason), Answer: a.Answer})
	default:
		reply(w, http.StatusOK, Answer{OK: true, Answer: a.Answer})
	}
}

func serveLocks(w http.ResponseWriter, r *http.Request, read ReadLocks) {
	ctx, cancel := context.WithTimeout(r.Context(), readTimeout)
	defer cancel()
	locks, err := read(ctx)
	if err != nil {
		reply(w, http.StatusServiceUnavailable, Answer{Answer: err.Error()})
		return
	}
	out := Locks{Version: 1, Locks: []peer.Lock{}}
	for _, l := range locks {
		out.Locks = append(out.Locks, *peer.FromLockAt(l, time.Now()))
	}
	reply(w, http.StatusOK, out)
}

// defrags is the response to POST /v1/defrags.
type defrags struct {
	Instances []model.InstanceID `json:"instances"`
	Answer    string             `json:"answer,omitempty"`
	// NoSpace reports whether the request has failed because of etcd's alarm NOSPACE.
	NoSpace bool `json:"no_space,omitempty"`
}

func serveDefrags(w http.ResponseWriter, r *http.Request, request RequestDefrags) {
	ctx, cancel := context.WithTimeout(r.Context(), readTimeout)
	defer cancel()
	ids, err := request(ctx)
	if err != nil {
		reply(w, http.StatusServiceUnavailable, defrags{Answer: err.Error(), NoSpace: errors.Is(err, ErrNoSpace)})
		return
	}
	reply(w, http.StatusOK, defrags{Instances: ids})
}

// readRequest reads a request. It returns an error if the kind is unknown, or if the request has a
// field that its kind does not use. The kinds for FleetLock clients are not valid on this socket.
func readRequest(body io.Reader) (model.Request, error) {
	dec := json.NewDecoder(body)
	dec.DisallowUnknownFields()
	var req Request
	switch err := dec.Decode(&req); {
	case errors.As(err, new(*http.MaxBytesError)):
		return model.Request{}, fmt.Errorf("invalid request: must have at most %d bytes, and a reason at most %d", maxRequest, maxWhy)
	case err != nil:
		return model.Request{}, fmt.Errorf("invalid request: %.200s", err)
	}
	out := req.policy()
	var want model.Request // has only the fields that are valid for the kind
	switch out.Kind {
	case model.FreshStart:
		want.Discard = out.Discard
	case model.AllowRecovery:
		want.Abandon = out.Abandon
	case model.CancelReboot, model.CancelDefrag, model.ForceElection, model.RequestDefrag, model.RequestDefragAll, model.ResumeReboots, model.RequestVerify, model.RequestRejoin, model.GiveUpData:
	case model.RequestReboot, model.LockAcquire, model.PauseReboots:
		if req.Why == "" || len(req.Why) > maxWhy {
			return out, fmt.Errorf("a reason of 1 to %d bytes is required", maxWhy)
		}
		want.Why = out.Why
		want.Waits = out.Waits && out.Kind == model.LockAcquire
		if out.Kind == model.PauseReboots && out.Until.Year() <= 9999 { // JSON cannot encode a later year
			want.Until = out.Until
		}
	case model.RemoveNode:
		if want.Instance = out.Instance; !out.Instance.ValidName() {
			return out, errors.New("the name of a node is required")
		}
	case model.LockRelease:
		want.Instance, want.Revision = out.Instance, out.Revision
	case model.RestoreSnapshot:
		if out.Snapshot.Name == "" || out.Snapshot.SHA256 == "" {
			return out, errors.New("a snapshot is required")
		}
		want.Snapshot, want.Abandon, want.Newest, want.OtherCluster = out.Snapshot, out.Abandon, out.Newest, out.OtherCluster
		want.AcceptsGap = out.AcceptsGap
	case model.LockSlots:
		want.Slots = out.Slots
	default:
		return out, fmt.Errorf("unknown request %.120s", req.Kind)
	}
	want.Kind = out.Kind
	if out != want {
		return out, errors.New("the request has a field that " + req.Kind + " does not use")
	}
	return out, nil
}

// policy converts a request from its JSON format to a [model.Request].
func (r Request) policy() model.Request {
	out := model.Request{Kind: model.RequestKind(r.Kind), Why: r.Why, Waits: r.Waits, Instance: model.InstanceID(r.Instance), Revision: r.Revision, Slots: r.Slots, Abandon: r.Abandon, Discard: r.Discard,
		Newest: r.Newest, OtherCluster: r.OtherCluster, Until: r.Until.UTC()}
	if r.Snapshot != nil {
		out.Snapshot = r.Snapshot.Stored()
	}
	if r.LogEnd != nil {
		out.AcceptsGap, out.Snapshot.Log = true, *r.LogEnd
	}
	return out
}

func reply(w http.ResponseWriter, code int, a any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	json.NewEncoder(w).Encode(a) // fails only if the client has disconnected
}
