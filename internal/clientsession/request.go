package clientsession

import (
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// A Request is what the attempts of one query or proposal have shown so far. The zero value is a
// request that was not sent yet.
type Request struct {
	// Unsure is true if an attempt may have taken effect, and no answer has settled that. An error
	// then describes only the last attempt, and the outcome of a proposal must be reported as unknown.
	Unsure bool

	session  *session // nil without a number
	sequence uint64
}

// Next is what to do after an attempt.
type Next int

const (
	// Finish means that no further attempt would get another answer.
	Finish Next = iota
	// Retry means that the same message may succeed after a pause.
	Retry
	// Elsewhere means that this replica can't serve the message, but another one may.
	Elsewhere
	// Renumber means that the session has expired and that no attempt took effect. The command can
	// be proposed again with a number of another session.
	Renumber
)

// Judge takes what an ask of a replica returned. The error is that of [consensus.Reply], or nil if the
// request has succeeded.
func (r *Request) Judge(res any, err error) (Next, error) {
	failure, failed := res.(*consensus.Failed)
	if failed || err != nil {
		_, err = consensus.Reply[proto.Message](res, err)
	}
	is := func(target error) bool { return errors.Is(err, target) }
	switch {
	case err == nil, is(consensus.ErrRefused):
		// The session repeats the state machine's answer, so it also holds for earlier attempts.
		r.Unsure = false
		return Finish, err
	case failure.GetReason() == consensus.ReasonResultLost:
		r.Unsure = true
		return Finish, err
	case is(consensus.ErrUnknownOutcome):
		r.Unsure = true
		return Retry, err
	case is(consensus.ErrSessionExpired) && r.session != nil:
		r.session.pool.remove(r.session)
		if r.Unsure {
			return Finish, err
		}
		return Renumber, err
	case is(consensus.ErrOverBudget), is(consensus.ErrTooLarge), is(consensus.ErrInvalid):
		// These come before the log. A leader with another version or budget may have accepted an
		// earlier attempt, so they don't settle its outcome.
		return Finish, err
	case is(consensus.ErrNotLeader), is(consensus.ErrDropped), is(consensus.ErrBusy), is(consensus.ErrReadTimeout), is(consensus.ErrShuttingDown):
		// A replica also shuts down while its node goes on, when an observer takes its place.
		return Retry, err
	}
	return Elsewhere, err
}
