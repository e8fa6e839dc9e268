package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

const (
	writePath = "/v1/write"
	// resultDelay is the longest that a result is held back so that it can be sent together with others.
	resultDelay = 10 * time.Millisecond
	// maxAuditedKey bounds the path that a write leaves in the audit stream, in bytes. Valid keys are far shorter.
	maxAuditedKey = 4 << 10
)

type writeResult = coordwire.WriteResult[client.Error]

// carriesWrites reports whether a request only carries other writes. Limits, metrics, traces and the audit stream
// count those writes in its place.
func carriesWrites(r *http.Request) bool {
	return r.Method == http.MethodPost && r.URL.Path == writePath
}

// writeHandlers serve the writes that share a request.
type writeHandlers struct {
	*parts
	put, delete, txn *operation.Spec
}

func (s *Server) writeRoute() route {
	h := writeHandlers{s.parts(), api.PutConfig().Spec, api.DeleteConfig().Spec, api.ApplyTxn().Spec}
	return route{Spec: api.WriteConfigKeys().Spec, serve: h.writeAll, body: jsonBody}
}

// writeAll returns an error only if it has begun none of the writes, so the client may then send them again.
func (s writeHandlers) writeAll(w http.ResponseWriter, r *http.Request) error {
	var in coordwire.Writes
	if err := decodeBody(w, r, &in); err != nil {
		return err
	}
	if len(in.Writes) > coordwire.MaxWrites {
		return invalid("the request has %d writes, want at most %d", len(in.Writes), coordwire.MaxWrites)
	}
	s.metrics.Counter("rivven_admin_shared_writes_total", "Writes that have arrived through POST /v1/write.").Add(uint64(len(in.Writes)))
	results := make(chan writeResult, len(in.Writes))
	for i, write := range in.Writes {
		go func() {
			result := s.writeOne(r, write)
			result.Index = i
			results <- result
		}()
	}
	sendResults(w, results, len(in.Writes))
	return nil
}

// sendResults writes coordwire.WriteResults piece by piece, so that a slow write makes no other miss its deadline.
// It waits for all results even if the client has gone, because a drain must see the writes end.
func sendResults(w http.ResponseWriter, results <-chan writeResult, count int) {
	setJSONHeaders(w.Header())
	w.Header().Set("X-Accel-Buffering", "no")
	unsent, begun := []byte(`{"results":[`), false
	send := func() {
		if !begun {
			w.WriteHeader(http.StatusOK)
		}
		_, _ = w.Write(unsent)
		unsent, begun = unsent[:0], true
	}
	var due <-chan time.Time
	for count > 0 {
		select {
		case result := <-results:
			text, _ := json.Marshal(result) // it has only numbers and strings
			unsent = append(unsent, text...)
			if count--; count > 0 {
				unsent = append(unsent, ',')
			}
			if count > 0 && due == nil {
				due = time.After(resultDelay)
			}
		case <-due:
			due = nil
			send()
			_ = http.NewResponseController(w).Flush()
		}
	}
	unsent = append(unsent, "]}\n"...)
	send()
}

// writeOne passes a write through the same guards and handler as if it had a request of its own.
func (s writeHandlers) writeOne(carrier *http.Request, write coordwire.Write) (result writeResult) {
	if !write.IsWellFormed() || len(write.Key) > maxAuditedKey {
		return writeResult{Error: &client.Error{Code: client.CodeInvalid, Message: `want a valid "key" with one of "put" and "delete", or else "txn"`}}
	}
	ctx := carrier.Context()
	if limit := time.Duration(write.TimeoutMillis) * time.Millisecond; limit > 0 && limit < s.cfg.RequestTimeout {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	spec, request := s.requestOf(ctx, carrier, write)
	own := writes(spec, func(w http.ResponseWriter, r *http.Request) (err error) {
		result, err = s.apply(w, r, write)
		return err
	})
	serve := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.server().serve(w, r, own) })
	answer := &errorAnswer{header: http.Header{}}
	s.server().limitRequests(s.server().authorize(serve), s.slots).ServeHTTP(answer, request)
	if answer.body != nil {
		result.Error = &client.Error{Code: client.CodeInternal}
		_ = json.Unmarshal(answer.body, result.Error) // the method fail has encoded it
	}
	return result
}

// requestOf returns the operation and the request that a write would have on its own, without the body.
func (s writeHandlers) requestOf(ctx context.Context, carrier *http.Request, write coordwire.Write) (*operation.Spec, *http.Request) {
	spec, wildcards, target := s.put, []string{write.Key}, new(url.URL)
	switch {
	case write.Txn != nil:
		spec, wildcards = s.txn, nil
	case write.Delete != nil:
		spec = s.delete
		if write.Delete.Revision != nil {
			target.RawQuery = "revision=" + strconv.FormatUint(*write.Delete.Revision, 10)
		}
	}
	r := (&http.Request{URL: target, Header: carrier.Header, Host: carrier.Host, RemoteAddr: carrier.RemoteAddr, TLS: carrier.TLS}).WithContext(ctx)
	r.Method, target.RawPath = spec.Target(wildcards...)
	target.Path, _ = url.PathUnescape(target.RawPath) // Target has escaped it
	r.SetPathValue("key", write.Key)
	return spec, r
}

func (s writeHandlers) apply(w http.ResponseWriter, r *http.Request, write coordwire.Write) (_ writeResult, err error) {
	var changed *client.ConfigChanged
	switch {
	case write.Txn != nil:
		return s.applyTxn(w, r, write.Txn)
	case write.Delete != nil:
		changed, err = configHandlers{s.parts}.deleteConfig(w, r)
	default:
		changed, err = configHandlers{s.parts}.putConfig(w, r, func(in *client.ConfigWrite) error {
			value, err := write.Put.Decode()
			if err != nil {
				return invalid("put: %v", err)
			}
			*in = client.ConfigWrite{Value: value, Revision: write.Put.Revision}
			return nil
		})
	}
	if err != nil {
		return writeResult{}, err
	}
	return writeResult{Revision: changed.Revision}, nil
}

func (s writeHandlers) applyTxn(w http.ResponseWriter, r *http.Request, txn *coordwire.Txn) (writeResult, error) {
	if s.cfg.Coordination == nil {
		return writeResult{}, errNoCoordination
	}
	result, err := coordHandlers{s.parts, s.cfg.Coordination}.postTxn(w, r, func(in *coordwire.Txn) error {
		*in = *txn
		return nil
	})
	if err != nil {
		return writeResult{}, coordError(r, err)
	}
	return writeResult{Revision: result.Revision, Deleted: result.Deleted}, nil
}

// errorAnswer is the http.ResponseWriter of one write. Only a write that fails has a body.
type errorAnswer struct {
	header http.Header
	body   []byte
}

func (a *errorAnswer) Header() http.Header { return a.header }
func (*errorAnswer) WriteHeader(int)       {}

func (a *errorAnswer) Write(b []byte) (int, error) {
	a.body = append(a.body, b...)
	return len(b), nil
}
