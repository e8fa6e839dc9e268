package clientsession

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// Sessions has the client sessions of one caller in one group. The zero value has none. It is not safe
// for concurrent use, and neither are the functions that it gives to a [Call].
//
// A group remembers only the results of a session's latest [consensus.SessionWindow] numbers. So a
// session gives out no number that would push an unfinished proposal out of that window.
type Sessions struct {
	// Single makes proposals wait while the window is full. Otherwise another session is opened.
	Single bool

	open    []*session
	opening bool
	waiting []*Call // for a number, in order
}

type session struct {
	id, last   uint64
	unfinished []uint64 // sequence numbers, ascending
	expired    bool
}

func (s *session) hasRoom() bool {
	return len(s.unfinished) == 0 || s.last+1-s.unfinished[0] < consensus.SessionWindow
}

// Send repeats a call until its answer is final, or the call gives up.
func (s *Sessions) Send(c *Call) {
	switch {
	case c.isAbandoned():
		s.Release(c)
	case c.LacksSession():
		s.waiting = append(s.waiting, c)
		s.number()
	default:
		c.Ask(c.Message, func(res any, err error) { s.follow(c, c.judge(res, err)) })
	}
}

// follow does what comes after an attempt.
func (s *Sessions) follow(c *Call, temporary bool) {
	if temporary && !c.isAbandoned() && c.Retry(func() { s.Send(c) }) {
		c.Retries++
		return
	}
	s.Release(c)
	if !c.isAbandoned() {
		c.Done()
	}
}

// Release frees the number of a call that won't be sent again. A caller needs it only to leave in the middle
// of an attempt or a pause.
func (s *Sessions) Release(c *Call) {
	if c.session != nil {
		c.session.unfinished = slices.DeleteFunc(c.session.unfinished, func(n uint64) bool { return n == c.sequence })
	}
	s.number()
}

// number sends the proposals that wait, as many as the sessions have room for.
func (s *Sessions) number() {
	s.open = slices.DeleteFunc(s.open, func(x *session) bool { return x.expired })
	for ; len(s.waiting) > 0; s.waiting = s.waiting[1:] {
		c := s.waiting[0]
		if c.isAbandoned() {
			continue
		}
		i := slices.IndexFunc(s.open, (*session).hasRoom)
		if i < 0 {
			s.openWith(c)
			return
		}
		x := s.open[i]
		x.last++
		x.unfinished = append(x.unfinished, x.last)
		c.session, c.sequence = x, x.last
		c.Message = &consensus.Propose{Id: &consensus.ProposalID{Session: x.id, Sequence: x.last}, Command: c.Command}
		s.Send(c)
	}
	s.waiting = nil
}

// openWith opens a session for all proposals that wait. If that fails, it is a failed attempt of each.
func (s *Sessions) openWith(first *Call) {
	if s.opening || s.Single && len(s.open) > 0 {
		return
	}
	s.opening = true
	first.Ask(&consensus.OpenSession{}, func(res any, err error) {
		s.opening = false
		if opened, ok := res.(*consensus.Session); ok {
			s.open = append(s.open, &session{id: opened.GetId()})
			s.number()
			return
		}
		waiting := s.waiting
		s.waiting = nil
		for _, c := range waiting {
			temporary := c.judge(res, err)
			c.Unsure = false // its command was not sent
			s.follow(c, temporary)
		}
	})
}
