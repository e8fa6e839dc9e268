package clientsession

import (
	"errors"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// A Call is one query or proposal, from its first attempt to its end.
type Call struct {
	// Command is proposed in a session. If it is nil, Message is sent as it is.
	Command *anypb.Any
	Message proto.Message

	// Ask makes one attempt, and later calls then with what the ask of a replica has returned. It must do that
	// even if the call is abandoned, because other calls may be waiting for the session that it opens.
	Ask func(message proto.Message, then func(res any, err error))
	// Retry decides on a further attempt. If it returns true, it calls again after a pause.
	Retry func(again func()) bool
	// Done is called at the end, unless the call is abandoned.
	Done func()
	// Abandoned reports whether the caller has stopped waiting. It may be nil.
	Abandoned func() bool

	// Answer is what the last attempt has got. Err is its error as [consensus.Reply] gives it.
	Answer any
	Err    error
	// Unsure is true if an attempt may have taken effect, and no answer has settled that. Err then
	// describes only the last attempt, and the outcome of a proposal must be reported as unknown.
	Unsure bool
	// Elsewhere says that the replica can't serve the call, but another one may.
	Elsewhere bool
	// Retries counts the pauses so far.
	Retries int

	session  *session // nil without a number
	sequence uint64
}

// LacksSession reports whether the command is without a number. No attempt has taken effect then.
func (c *Call) LacksSession() bool { return c.Message == nil }

func (c *Call) isAbandoned() bool { return c.Abandoned != nil && c.Abandoned() }

// judge takes what an ask has returned, and reports whether a further attempt could get another answer.
func (c *Call) judge(res any, err error) (temporary bool) {
	failure, failed := res.(*consensus.Failed)
	if failed || err != nil {
		_, err = consensus.Reply[proto.Message](res, err)
	}
	c.Answer, c.Err, c.Elsewhere = res, err, false
	is := func(target error) bool { return errors.Is(err, target) }
	switch {
	case err == nil, is(consensus.ErrRefused):
		// The session repeats the state machine's answer, so it also holds for earlier attempts.
		c.Unsure = false
		return false
	case is(consensus.ErrUnknownOutcome):
		c.Unsure = true
		return failure.GetReason() != consensus.ReasonResultLost
	case is(consensus.ErrSessionExpired) && c.session != nil:
		c.session.expired = true
		if !c.Unsure { // the next attempt takes a number of another session
			c.Message, c.session = nil, nil
		}
		return !c.Unsure
	case is(consensus.ErrOverBudget), is(consensus.ErrTooLarge), is(consensus.ErrInvalid):
		// These come before the log. A leader with another version or budget may have accepted an
		// earlier attempt, so they don't settle its outcome.
		return false
	case is(consensus.ErrNotLeader), is(consensus.ErrDropped), is(consensus.ErrBusy), is(consensus.ErrReadTimeout), is(consensus.ErrShuttingDown):
		// A replica also shuts down while its node goes on, when an observer takes its place.
		return true
	}
	c.Elsewhere = true
	return true
}
