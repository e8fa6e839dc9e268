package gateway

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// code says why a request failed. The codes are the same as in the admin API, in package client.
type code string

const (
	codeInvalid        code = "invalid"
	codeUnauthorized   code = "unauthorized" // set only by the server that wraps this handler
	codeForbidden      code = "forbidden"
	codeNotFound       code = "not_found"
	codeMethod         code = "method_not_allowed"
	codeRefused        code = "refused"
	codeRejected       code = "rejected"
	codeReusedID       code = "request_id_reused"
	codeCursorLost     code = "cursor_lost"
	codeTooLarge       code = "too_large"
	codeMediaType      code = "unsupported_media_type"
	codeInternal       code = "internal"
	codePanicked       code = "panicked"
	codeNoLeader       code = "not_leader"
	codeUnavailable    code = "unavailable"
	codeBusy           code = "busy"
	codeShuttingDown   code = "shutting_down"
	codeHalted         code = "halted"      // set only by the server that wraps this handler
	codeUnreachable    code = "unreachable" // set only by a client that can't reach a node
	codeUnknownOutcome code = "unknown_outcome"
)

var statuses = map[code]int{
	codeInvalid:        http.StatusBadRequest,
	codeForbidden:      http.StatusForbidden,
	codeNotFound:       http.StatusNotFound,
	codeMethod:         http.StatusMethodNotAllowed,
	codeRefused:        http.StatusConflict,
	codeRejected:       http.StatusFailedDependency,
	codeReusedID:       http.StatusUnprocessableEntity,
	codeCursorLost:     http.StatusGone,
	codeTooLarge:       http.StatusRequestEntityTooLarge,
	codeMediaType:      http.StatusUnsupportedMediaType,
	codeInternal:       http.StatusInternalServerError,
	codePanicked:       http.StatusInternalServerError,
	codeNoLeader:       http.StatusServiceUnavailable,
	codeUnavailable:    http.StatusServiceUnavailable,
	codeBusy:           http.StatusServiceUnavailable,
	codeShuttingDown:   http.StatusServiceUnavailable,
	codeUnknownOutcome: http.StatusGatewayTimeout,
}

// reasonPaused is the failure's reason when a request goes to a key that an operator has paused.
const reasonPaused = "paused"

// maxRetryAfter is the highest value of the header Retry-After, in seconds.
const maxRetryAfter = 60

// failure is the body of every unsuccessful answer.
type failure struct {
	Code    code   `json:"code"`
	Message string `json:"message"`
	Reason  string `json:"reason,omitempty"` // the reason that the handler gave to Refuse, "paused" or "overloaded"
	// Reply is set with codeReusedID. It is the body that the first request with the id was answered with.
	Reply json.RawMessage `json:"reply,omitempty"`
}

func failf(c code, format string, args ...any) *failure {
	return &failure{Code: c, Message: fmt.Sprintf(format, args...)}
}

// knownErrors maps errors to the codes of the API. The unknown outcome comes first, because it may wrap
// any other error.
var knownErrors = []struct {
	err  error
	code code
}{
	{partition.ErrUnknownOutcome, codeUnknownOutcome},
	{partition.ErrCursorLost, codeCursorLost}, // before ErrInvalid, which it also matches
	{partition.ErrRefused, codeRefused},
	{partition.ErrRejected, codeRejected},
	{partition.ErrRequestIDReused, codeReusedID},
	{partition.ErrInvalid, codeInvalid},
	{partition.ErrNotFound, codeNotFound},
	{partition.ErrTooLarge, codeTooLarge},
	{partition.ErrPanicked, codePanicked},
	{partition.ErrNoLeader, codeNoLeader},
	{partition.ErrBusy, codeBusy},
	{partition.ErrUnavailable, codeUnavailable},
}

// failureOf converts the error of a request to the body of an HTTP answer.
func failureOf(err error) *failure {
	f := &failure{Code: codeInternal, Message: err.Error()}
	for _, known := range knownErrors {
		if errors.Is(err, known.err) {
			f.Code = known.code
			break
		}
	}
	if cause, ok := errors.AsType[*partition.Error](err); ok && (f.Code == codeRefused || f.Code == codeRejected || cause.Reason == reasonPaused || cause.Reason == loadshedding.Reason) {
		f.Reason = cause.Reason
	}
	if f.Code == codePanicked { // don't reveal the panic's value to clients
		f.Message = "the handler panicked, and the request had no effect: see the log of the partition's leader"
	}
	return f
}

// isAnswered reports whether a request that has ended with err has an answer: its own, or that of the first request with its id.
func isAnswered(err error) bool { return err == nil || protocol.FirstReply(err) != nil }

// outcomeOf returns what the client gets for a request that is answered, and whose answer has been encoded as body.
func outcomeOf(body []byte, err error) ([]byte, *failure) {
	if err == nil {
		return body, nil
	}
	f := failureOf(err)
	f.Reply = body
	return nil, f
}

func (f *failure) encode() []byte {
	b, _ := json.Marshal(f) // it has only strings, and JSON that we have encoded
	return b
}

// retryAfter returns the seconds for which a client should pause. An overloaded partition refuses a request when
// it reaches the front of the queue, so the request's own wait tells how long that queue is.
func (f *failure) retryAfter(waited time.Duration) int {
	if f.Reason != loadshedding.Reason {
		return 1
	}
	return min(int(waited/time.Second)+1, maxRetryAfter)
}

func (f *failure) write(w http.ResponseWriter, waited time.Duration) {
	if statuses[f.Code] == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", strconv.Itoa(f.retryAfter(waited)))
	}
	w.Header().Set(relay.CodeHeader, string(f.Code))
	writeJSON(w, statuses[f.Code], f.encode())
}
