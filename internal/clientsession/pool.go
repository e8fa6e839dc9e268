package clientsession

import (
	"slices"
	"sync"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// A Pool has the open client sessions of one caller in one group. The zero value is empty. It is safe
// for concurrent use.
//
// A group remembers only the results of a session's latest [consensus.SessionWindow] numbers. So a
// session gives out no number that would push an unfinished proposal out of that window. The caller
// then waits, or opens another session.
type Pool struct {
	mu       sync.Mutex
	sessions []*session
}

type session struct {
	pool       *Pool
	id, last   uint64
	unfinished []uint64 // sequence numbers, ascending
}

func (s *session) hasRoom() bool {
	return len(s.unfinished) == 0 || s.last+1-s.unfinished[0] < consensus.SessionWindow
}

// Add takes a session that the group has opened.
func (p *Pool) Add(id uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sessions = append(p.sessions, &session{pool: p, id: id})
}

// Len returns the number of sessions.
func (p *Pool) Len() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.sessions)
}

// Number gives a request the next number of a session, and returns the message for all its attempts.
// It returns nil if no session has room. The number is taken until [Request.Release] is called.
func (p *Pool) Number(r *Request, command *anypb.Any) *consensus.Propose {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.IndexFunc(p.sessions, (*session).hasRoom)
	if i < 0 {
		return nil
	}
	s := p.sessions[i]
	s.last++
	s.unfinished = append(s.unfinished, s.last)
	r.session, r.sequence = s, s.last
	return &consensus.Propose{Id: &consensus.ProposalID{Session: s.id, Sequence: s.last}, Command: command}
}

// Release frees the number of a request that won't be sent again, if it has one.
func (r *Request) Release() {
	if s := r.session; s != nil {
		s.pool.mu.Lock()
		defer s.pool.mu.Unlock()
		s.unfinished = slices.DeleteFunc(s.unfinished, func(n uint64) bool { return n == r.sequence })
	}
}

func (p *Pool) remove(expired *session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sessions = slices.DeleteFunc(p.sessions, func(s *session) bool { return s == expired })
}
