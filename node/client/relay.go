package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

const (
	// relayTimeout and longestRelay are the limits of a request inside a node.
	relayTimeout = 10 * time.Second
	longestRelay = 30 * time.Minute
	// watchTimeout is for how long a watch goes on while no node answers.
	watchTimeout = 90 * time.Second
	// firstWait is short, so that a silent node leaves time for another one. It doubles whenever it runs out.
	firstWait = 3 * time.Second
	// answerTime is what a node gets on top of its wait, before it counts as silent.
	answerTime = 2 * time.Second
	// margin lets the node's answer arrive before the caller's deadline, because the answer says more.
	margin = 100 * time.Millisecond
)

// Relay is for ringactor.Via, and apps don't call it. It sends a request to one node after the other until it has an
// outcome, or its time has run out.
func (c *Client) Relay(ctx context.Context, request relay.Request) (*relay.Answer, error) {
	r := newRelaying(&c.nodes, request)
	ctx, cancel := context.WithTimeout(ctx, r.timeout(ctx))
	defer cancel()
	for pause := callPauses.Min; ctx.Err() == nil; pause = callPauses.After(pause) {
		answer, goesOn := r.round(ctx)
		if answer != nil {
			return answer, nil
		}
		if !goesOn {
			return nil, r.outcome(nil)
		}
		if r.last.Reason == relay.ReasonDeferred && timeLeft(ctx) > 3*margin { // nothing is wrong
			pause = callPauses.Min
			continue
		}
		realtime.Sleep(ctx, max(pause, r.last.throttle()))
		if timeLeft(ctx) < margin { // another attempt would only make the outcome unknown
			<-ctx.Done()
		}
	}
	return nil, r.outcome(ctx.Err())
}

func timeLeft(ctx context.Context) time.Duration {
	deadline, _ := ctx.Deadline()
	return time.Until(deadline)
}

// relaying is one request with what its attempts have shown so far.
type relaying struct {
	*nodes
	request relay.Request
	wait    time.Duration // at the next node

	last     *Error
	clearest *Error    // of the attempts without an effect
	unknown  *Error    // of the latest attempt that may take effect
	since    time.Time // from when on the kind must have kept the id
}

func newRelaying(n *nodes, request relay.Request) *relaying {
	r := &relaying{nodes: n, request: request, wait: firstWait}
	switch call := request.Call; {
	case call != nil && call.NeedsID:
		call.ID, call.IsOnlyAttempt = []byte(rand.Text()), true
	case request.MayChange() && len(call.ID) == 0, request.Query != nil && request.Query.Counts:
		r.wait = longestRelay
	case r.isWatch():
		r.wait = waitAtOneNode
	}
	return r
}

func (r *relaying) isWatch() bool { return r.request.Watch != nil && !r.request.Watch.OnlyCursor }

func (r *relaying) timeout(ctx context.Context) time.Duration {
	switch _, hasDeadline := ctx.Deadline(); {
	case r.isWatch():
		return watchTimeout
	case hasDeadline:
		return longestRelay
	}
	return relayTimeout
}

// setback is what a failed attempt means for the next ones. A higher one says more about the cluster.
type setback int

const (
	notServed setback = iota // the node lacks the kind or the route
	silent
	denied // another node may have a newer program, or newer tokens
	passing
	final
)

func (r *relaying) setbackOf(e *Error) setback {
	switch {
	case errors.Is(e, errUnknownRoute), e.Code == CodeNotFound && e.Reason == relay.ReasonNoKind:
		return notServed
	case e.Code == CodeUnreachable:
		return silent
	case e.Code == CodeUnauthorized, e.Code == CodeForbidden, e.Code == CodeNotFound && e.Reason == relay.ReasonNotExposed:
		return denied
	case e.Code == CodeUnknownOutcome && len(r.request.Call.ID) > 0:
		if e.Reason == relay.ReasonTooOld {
			return final
		}
		if e.isBlocked() {
			return denied
		}
		return passing
	case e.isOverload(), e.Code.isTemporary() && (e.Reason == "" || e.Reason == relay.ReasonDeadline || r.unknown != nil):
		return passing // other reasons last, such as a paused key or a full budget
	}
	return final
}

// round asks each node at most once, and reports whether another round may help.
func (r *relaying) round(ctx context.Context) (_ *relay.Answer, goesOn bool) {
	first, count, highest := int(r.preferred.Load()), len(r.bases), notServed
	for i := range count {
		node, began := (first+i)%count, time.Now()
		answer, failure := r.ask(ctx, node)
		if failure == nil {
			r.settle(first, node)
			r.retries.Succeeded()
			if r.isWatch() && len(answer.Events) == 0 && answer.Cursor == r.request.Watch.After && timeLeft(ctx) > answerTime {
				r.leaveIfCutOff(ctx, node, r.request.Kind)
			}
			return answer, false
		}
		wait := r.wait
		r.note(failure, began)
		switch {
		case failure.Reason == relay.ReasonDeferred && r.setbackOf(failure) == passing: // this node works, and the next may not
			r.settle(first, node)
			return nil, true
		case failure.Code == CodeNotFound && failure.Reason == relay.ReasonNotExposed && relay.HasFallback(ctx):
			r.clearest = failure
			return nil, false
		}
		// If the next attempt can wait longer, the request has only missed the deadline of this one, and not its caller's.
		waitsLonger := min(r.wait, timeLeft(ctx)) > wait
		if failure.isOverload() && !waitsLonger && !r.isWatch() && !r.outwait(ctx, failure, timeLeft(ctx)-2*margin) {
			return nil, false
		}
		highest = max(highest, r.setbackOf(failure))
		if highest == final || timeLeft(ctx) < 2*margin && highest == passing || ctx.Err() != nil {
			break
		}
	}
	return nil, highest == silent || highest == passing
}

func (r *relaying) ask(ctx context.Context, node int) (*relay.Answer, *Error) {
	left := timeLeft(ctx)
	wait := min(r.wait, left-min(left/10, margin))
	r.request.WaitMs = max(wait.Milliseconds(), 1)
	if r.unknown != nil {
		r.request.Call.IsOnlyAttempt, r.request.Call.AgeMs = false, time.Since(r.since).Milliseconds()
	}
	body, err := json.Marshal(r.request)
	if err != nil {
		return nil, &Error{Code: CodeInvalid, Message: fmt.Sprintf("encoding the request: %v", err), Cause: err}
	}
	sent := prepare(relayOperation(r.request.Route()), &r.request, nil, r.request.Kind).call
	sent.write, sent.slow = r.request.MayChange(), true
	if wait > relayTimeout || r.wait == waitAtOneNode {
		sent.query = url.Values{relay.Waits: {"true"}}
	}
	ctx, cancel := context.WithTimeout(ctx, wait+answerTime)
	defer cancel()
	answer := &relay.Answer{}
	failure := r.attempt(ctx, node, sent, body, answer)
	if failure != nil && failure.Code == CodeUnknownOutcome && !sent.write {
		failure.Code, failure.Reason, failure.Message = CodeUnavailable, "", "a partition of kind "+r.request.Kind+" has not answered"
	}
	if failure != nil && errors.Is(failure, errUnknownRoute) { // "not found" would say that a run doesn't exist
		failure.Code = CodeUnavailable
	}
	return answer, failure
}

func relayOperation(route relay.Route) operation.Of[*relay.Request, *relay.Answer] {
	switch route {
	case relay.Calls:
		return Operations.RelayCalls()
	case relay.Events:
		return Operations.RelayEvents()
	}
	return Operations.RelayStates()
}

// note records a failed attempt.
func (r *relaying) note(failure *Error, began time.Time) {
	r.last = failure
	switch {
	case failure.Code == CodeUnknownOutcome && failure.Reason == relay.ReasonDeferred: // the id stays until after the reply
		r.unknown, r.since, r.wait = failure, began, waitAtOneNode
	case r.request.MayChange() && (failure.Code == CodeUnknownOutcome || failure.Code == CodeInternal):
		r.unknown, r.since = failure, cmp.Or(r.since, began)
	case r.clearest != nil && r.setbackOf(r.clearest) == silent && (errors.Is(failure, context.Canceled) || errors.Is(failure, context.DeadlineExceeded)):
		// An attempt that was cut short must not hide a cause such as a wrong certificate.
	case r.clearest == nil || r.setbackOf(failure) >= r.setbackOf(r.clearest):
		r.clearest = failure
	}
	if r.wait < waitAtOneNode && time.Since(began) > r.wait/2 {
		r.wait = min(2*r.wait, waitAtOneNode)
	}
}

// outcome returns what the caller is told. ended is the error of the context, if that has ended the attempts.
func (r *relaying) outcome(ended error) *relay.Failure {
	e := cmp.Or(r.clearest, &Error{Code: CodeUnreachable, Message: "the request was not sent"})
	if r.unknown != nil {
		e = outcomeAfter(r.unknown, r.last)
	}
	f := &relay.Failure{Code: string(e.Code), Reason: e.Reason, Cause: e, Reply: e.Reply}
	if ended != nil && !errors.Is(e, ended) {
		f.Cause = fmt.Errorf("%w: %w", e, ended)
	}
	return f
}
