package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
)

const (
	maxRequestID = 64 // bytes
	// waitAtOneNode is for how long a call with an id waits before it asks again, so that a node which
	// has gone silent doesn't hold it for all of its Wait.
	waitAtOneNode = 30 * time.Second
)

// callPauses follow each round in which no node had an answer.
var callPauses = backoff.Policy{Min: 100 * time.Millisecond, Max: time.Second}

// Call is a message to a key of a kind.
type Call struct {
	Kind, Key string
	// Message is the protobuf name of a message that the kind exposes, such as "Vote" or "polls.Vote".
	Message string
	// Body is the message as protobuf JSON. If it is empty, no field is set.
	Body json.RawMessage
	// RequestID makes a call to a durable kind safe to repeat: for as long as the kind keeps ids, a call
	// with the same one gets the first reply, with CodeRequestIDReused if its Body differs.
	// It has at most 64 bytes, and no control characters.
	RequestID string
	// Wait is how long to wait for a reply that the key has deferred, rounded up to seconds. Until then
	// the client also keeps trying while no node is available. With 0 it asks each node once, and a node
	// waits for ten seconds. Without a RequestID it can't wait for more than 30 minutes.
	Wait time.Duration
	// Sort, unless it is empty, sends the message to a run only if it is of that sort. Otherwise the call fails with CodeNotFound.
	Sort MessageSort
}

// MessageSort says what a message is to the run of a workflow.
type MessageSort string

// The sorts of messages.
const (
	SortSignal MessageSort = "signal"
	SortQuery  MessageSort = "query"
	SortUpdate MessageSort = "update"
)

// Call sends a message to a key, and returns the reply as protobuf JSON.
//
// It goes on to the next node if the call had no effect, as on a node that is busy or doesn't run the
// kind. With a RequestID it also does so if the outcome is unknown, so a deferred reply arrives although
// nodes restart meanwhile. A call that an overloaded partition has refused is repeated only within Wait,
// and only about once for every ten of the client's calls that succeed.
//
// A handler's error is CodeRefused, and one that comes after it has deferred its reply is CodeRejected.
// Both have the handler's [Error.Reason]. The call may have taken effect after CodeUnknownOutcome and
// CodeInternal, and it has after CodeRejected. CodeRequestIDReused comes together with the reply to the
// earlier call, which has taken effect instead.
func (c *Client) Call(ctx context.Context, m Call) (json.RawMessage, error) {
	if err := m.check(); err != nil {
		return nil, err
	}
	if len(m.Body) == 0 {
		m.Body = json.RawMessage("{}")
	}
	return c.post(ctx, callOf(Operations.CallKey().Spec, nil, m.Kind, m.Key, m.Message), m)
}

// post sends the body of a call to a target, at one node after the other.
func (c *Client) post(ctx context.Context, target call, m Call) (json.RawMessage, error) {
	end, pause := time.Now().Add(m.Wait), callPauses.Min
	first, count := int(c.preferred.Load()), len(c.bases)
	var reported *Error
	for i := 0; ; i++ {
		node := (first + i) % count
		var reply json.RawMessage
		request, began := m.request(target, time.Until(end)), time.Now()
		failure := c.attempt(ctx, node, request, m.Body, &reply)
		if failure == nil {
			c.settle(first, node)
			c.retries.Succeeded()
			return reply, nil
		}
		if failure.Code == CodeRequestIDReused {
			return failure.Reply, failure
		}
		reported = outcomeAfter(reported, failure)
		if !m.goesOnAfter(failure) || ctx.Err() != nil || m.Wait > 0 && !time.Now().Before(end) {
			return nil, reported
		}
		if failure.isOverload() && !c.outwait(ctx, failure, time.Until(end)) {
			return nil, reported
		}
		if failure.isDeferred() && m.Wait > 0 && time.Since(began) > request.wait/2 { // this node works, and the next may not
			i--
			continue
		}
		if (i+1)%count != 0 {
			continue
		}
		if m.Wait == 0 || reported.Code == CodeNotFound || failure.isBlocked() || failure.throttle() > time.Until(end) {
			return nil, reported
		}
		if !realtime.Sleep(ctx, max(pause, failure.throttle())) {
			return nil, reported
		}
		pause = callPauses.After(pause)
	}
}

func (m Call) check() error {
	var fault string
	switch {
	case m.Kind == "" || m.Key == "" || m.Message == "":
		fault = "a call needs a kind, a key and the name of a message"
	case len(m.RequestID) > maxRequestID || strings.ContainsFunc(m.RequestID, unicode.IsControl):
		fault = fmt.Sprintf("the request id is %.80q, want at most %d bytes without control characters", m.RequestID, maxRequestID)
	case m.Wait < 0:
		fault = fmt.Sprintf("the time to wait is %v, want 0 or more", m.Wait)
	default:
		return nil
	}
	return &Error{Code: CodeInvalid, Message: fault}
}

// request returns what is sent to one node while so much of Wait is left.
func (m Call) request(r call, left time.Duration) call {
	r.body, r.write, r.header = m.Body, m.Sort != SortQuery, http.Header{}
	if m.Sort != "" {
		r.query = url.Values{"sort": {string(m.Sort)}}
	}
	if m.RequestID != "" {
		r.header.Set("Idempotency-Key", `"`+m.RequestID+`"`) // the quotes protect spaces and quotes at its ends
		left = min(left, waitAtOneNode)
	}
	if m.Wait > 0 {
		const longest = 30 * time.Minute // that a node waits
		r.wait = max(min(left, longest)+time.Second-1, time.Second).Truncate(time.Second)
		r.header.Set("Prefer", fmt.Sprintf("wait=%.0f", r.wait.Seconds()))
	}
	return r
}

// goesOnAfter reports whether it is safe to ask another node, and may help. A node serves only the kinds
// and messages that its own program has.
func (m Call) goesOnAfter(failure *Error) bool {
	return failure.Code.isTemporary() || failure.Code == CodeNotFound || (m.RequestID != "" || m.Sort == SortQuery) && failure.Code == CodeUnknownOutcome
}

// outcomeAfter returns what the caller is told after a further attempt has failed. earlier may be nil.
func outcomeAfter(earlier, failure *Error) *Error {
	switch {
	case earlier == nil, failure.Code == CodeRejected, failure.Code == CodeInternal, failure.Code == CodeUnknownOutcome:
		return failure
	case failure.Code == CodeRequestIDReused: // the key refuses the earlier attempt in the same way
		return failure
	case earlier.Code == CodeUnknownOutcome && !failure.Code.isTemporary(): // a refusal isn't stored, so the earlier attempt may still succeed
		unknown := *earlier
		unknown.Message = "an attempt has had no answer and may take effect, and a later one has failed: " + failure.Message
		return &unknown
	case earlier.Code == CodeUnknownOutcome, failure.Code == CodeNotFound: // another node may run the kind
		return earlier
	case failure.Code == CodeUnreachable && earlier.Code != CodeNotFound: // an answer says more than a node that is down
		return earlier
	}
	return failure
}
