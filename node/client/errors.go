package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// Code is the reason why a request failed. Codes are stable. A Code can be used with errors.Is: errors.Is(err, client.CodeNotFound).
type Code string

// The codes, with the HTTP status of each.
const (
	CodeInvalid          Code = "invalid"                // 400: the request is invalid
	CodeUnauthorized     Code = "unauthorized"           // 401: the bearer token is missing or wrong
	CodeForbidden        Code = "forbidden"              // 403: the token's role is not sufficient; or a browser's request from another site, or with an unknown host name
	CodeNotFound         Code = "not_found"              // 404: no such topic, key or path
	CodeMethodNotAllowed Code = "method_not_allowed"     // 405
	CodeAlreadyExists    Code = "already_exists"         // 409: the topic exists
	CodeRefused          Code = "refused"                // 409: the cluster's metadata refused the change for another reason, or a handler the message
	CodeLeaseEnded       Code = "lease_ended"            // 404: the lease has ended, or never existed
	CodeLocked           Code = "locked"                 // 409: the lock is held, and the request must not wait
	CodeClaimReleased    Code = "claim_released"         // 409: the claim was released, or one with a higher number
	CodeUnsupported      Code = "unsupported"            // 409: a node of the cluster has to be upgraded first
	CodeCursorLost       Code = "cursor_lost"            // 410: events of a kind after the cursor, or changes of keys after the revision, are no longer kept
	CodeConditionFailed  Code = "condition_failed"       // 412: a condition of the transaction is false
	CodeRevisionMismatch Code = "revision_mismatch"      // 412: the key has another revision
	CodeTooLarge         Code = "too_large"              // 413
	CodeMediaType        Code = "unsupported_media_type" // 415: the body is not application/json
	CodeLimitExceeded    Code = "limit_exceeded"         // 422: a limit of the cluster's metadata would be exceeded
	CodeNotEnoughNodes   Code = "not_enough_nodes"       // 422: the replication factor is higher than the number of eligible nodes
	CodeRequestIDReused  Code = "request_id_reused"      // 422: an earlier request with the same id and another body has taken effect; this one had none
	CodeRejected         Code = "rejected"               // 424: a key has accepted a request and deferred its answer, and then rejected it or was deleted
	CodeInternal         Code = "internal"               // 500: a defect; a write may or may not have taken effect
	CodePanicked         Code = "panicked"               // 500: the handler of a kind panicked; the request had no effect
	CodeNotLeader        Code = "not_leader"             // 503: no leader is known or reachable
	CodeUnavailable      Code = "unavailable"            // 503: a part of the node is not running
	CodeBusy             Code = "busy"                   // 503: a queue is full
	CodeShuttingDown     Code = "shutting_down"          // 503
	CodeHalted           Code = "halted"                 // 503: this node's replica of the metadata has stopped permanently
	CodeNotReady         Code = "not_ready"              // 503: see the conditions
	CodeNotLive          Code = "not_live"               // 503
	CodeTimeout          Code = "timeout"                // 504: a read found no answer in time
	CodeUnknownOutcome   Code = "unknown_outcome"        // 504: the write may or may not take effect: read before writing again
	CodeUnreachable      Code = "unreachable"            // no HTTP answer; the request had no effect
)

var statuses = map[Code]int{
	CodeInvalid:          http.StatusBadRequest,
	CodeUnauthorized:     http.StatusUnauthorized,
	CodeForbidden:        http.StatusForbidden,
	CodeNotFound:         http.StatusNotFound,
	CodeMethodNotAllowed: http.StatusMethodNotAllowed,
	CodeAlreadyExists:    http.StatusConflict,
	CodeRejected:         http.StatusFailedDependency,
	CodeRefused:          http.StatusConflict,
	CodeLeaseEnded:       http.StatusNotFound,
	CodeLocked:           http.StatusConflict,
	CodeClaimReleased:    http.StatusConflict,
	CodeUnsupported:      http.StatusConflict,
	CodeConditionFailed:  http.StatusPreconditionFailed,
	CodeCursorLost:       http.StatusGone,
	CodeRevisionMismatch: http.StatusPreconditionFailed,
	CodeTooLarge:         http.StatusRequestEntityTooLarge,
	CodeMediaType:        http.StatusUnsupportedMediaType,
	CodeLimitExceeded:    http.StatusUnprocessableEntity,
	CodeNotEnoughNodes:   http.StatusUnprocessableEntity,
	CodeRequestIDReused:  http.StatusUnprocessableEntity,
	CodeInternal:         http.StatusInternalServerError,
	CodePanicked:         http.StatusInternalServerError,
	CodeNotLeader:        http.StatusServiceUnavailable,
	CodeUnavailable:      http.StatusServiceUnavailable,
	CodeBusy:             http.StatusServiceUnavailable,
	CodeShuttingDown:     http.StatusServiceUnavailable,
	CodeHalted:           http.StatusServiceUnavailable,
	CodeNotReady:         http.StatusServiceUnavailable,
	CodeNotLive:          http.StatusServiceUnavailable,
	CodeTimeout:          http.StatusGatewayTimeout,
	CodeUnknownOutcome:   http.StatusGatewayTimeout,
}

// Error implements error, so that a Code can be the target of errors.Is.
func (c Code) Error() string { return string(c) }

// HTTPStatus returns the HTTP status of answers with this code.
func (c Code) HTTPStatus() int {
	if status, ok := statuses[c]; ok {
		return status
	}
	return http.StatusInternalServerError
}

// isTemporary reports whether the request had no effect and another node may succeed.
func (c Code) isTemporary() bool {
	switch c {
	case CodeNotLeader, CodeUnavailable, CodeBusy, CodeShuttingDown, CodeHalted, CodeUnreachable:
		return true
	}
	return false
}

// afterEarlierPages returns the error of a request that continues a change. "No effect" is true only of that one request.
func afterEarlierPages(err error) error {
	failure, ok := errors.AsType[*Error](err)
	if !ok || !failure.Code.isTemporary() {
		return err
	}
	partial := *failure
	partial.Code, partial.Message = CodeUnknownOutcome, "a part of the change is made, and its next step ended with: "+failure.Message
	return &partial
}

// Error is a failed request, reported by the server or by the client itself. Its JSON is the body of every unsuccessful answer.
type Error struct {
	Code       Code        `json:"code"`
	Message    string      `json:"message"`
	Reason     string      `json:"reason,omitempty"`                  // that the handler of a kind gave for a refusal, or beyond_end for a read of records
	Condition  *int        `json:"condition,omitempty"`               // index of the first false condition of a transaction
	Leader     uint64      `json:"leader,omitempty" openapi:"NodeID"` // node id of the leader, if known; it may be outdated
	Conditions []Condition `json:"conditions,omitempty"`              // of /readyz?verbose
	Diagnosis  *Diagnosis  `json:"diagnosis,omitempty"`               // of /readyz?verbose

	// Reply is set with the code request_id_reused. It is the answer to the first request with the id.
	Reply json.RawMessage `json:"reply,omitempty"`

	Status int   `json:"-"` // HTTP status; 0 without an answer
	Cause  error `json:"-"` // error of the transport; may be nil
}

func (e *Error) Error() string {
	if e.Leader != 0 {
		return fmt.Sprintf("%s (leader is node %d)", e.Message, e.Leader)
	}
	return e.Message
}

// errUnknownRoute is the cause of an error of a node that is too old for a request.
var errUnknownRoute = errors.New("unknown route")

// isUnknownRoute reports whether the node lacks the request's path or method. Only the text tells
// an unknown path from a missing key.
func (e *Error) isUnknownRoute() bool {
	return e.Code == CodeMethodNotAllowed || e.Code == CodeNotFound && strings.HasPrefix(e.Message, "no such path:")
}

// Is reports whether target is the error's code, or an error of ringactor.Refuse with the handler's reason.
func (e *Error) Is(target error) bool {
	if refusal, ok := target.(interface{ HasReason(string) bool }); ok {
		return (e.Code == CodeRefused || e.Code == CodeRejected) && refusal.HasReason(e.Reason)
	}
	code, ok := target.(Code)
	return ok && code == e.Code
}

// Unwrap returns the error of the transport.
func (e *Error) Unwrap() error { return e.Cause }
