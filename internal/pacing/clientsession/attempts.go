package clientsession

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// attemptPatience is how long an attempt may be unanswered before the call makes another one.
const attemptPatience = 2500 * time.Millisecond

// Attempts provides the Ask of one [Call]. An attempt that is overdue ends with a timeout, so that the call asks again.
// But its request stays open, and if that succeeds, the answer serves the next attempt with the same message. Otherwise
// a group that always needs longer than one attempt would never be heard.
type Attempts struct {
	// Request sends a message, and waits for its answer until the call's deadline.
	Request func(message proto.Message, then func(res any, err error))
	// After runs a function in the caller's actor after a time.
	After func(d time.Duration, run func()) actors.Timer

	latest *attempt
}

type attempt struct {
	message proto.Message
	then    func(any, error) // nil once the attempt has ended
	overdue actors.Timer
	late    any // a success that has arrived after its end
}

// Ask makes one attempt.
func (a *Attempts) Ask(message proto.Message, then func(res any, err error)) {
	previous, this := a.latest, &attempt{message: message, then: then}
	a.latest = this
	if previous != nil && previous.late != nil && proto.Equal(previous.message, message) {
		this.overdue = a.After(0, func() { this.end(previous.late, nil) }) // Sessions expects no answer during Ask
		return
	}
	this.overdue = a.After(attemptPatience, func() { this.end(nil, actors.ErrTimeout) })
	a.Request(message, func(res any, err error) {
		switch {
		case this.then != nil:
			this.end(res, err)
		case err != nil || !isFinal(res) || !proto.Equal(a.latest.message, message):
		case a.latest.then != nil:
			a.latest.end(res, nil)
		default:
			a.latest.late = res
		}
	})
}

// isFinal reports whether an answer holds for all attempts. A failure other than the state machine's refusal says nothing
// about later ones.
func isFinal(res any) bool {
	failure, failed := res.(*consensus.Failed)
	return !failed || failure.GetCode() == consensus.CodeRefused
}

func (t *attempt) end(res any, err error) {
	then := t.then
	if then == nil {
		return
	}
	t.then = nil
	t.overdue.Stop()
	then(res, err)
}
