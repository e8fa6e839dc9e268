package applier

import (
	"slices"
	"sort"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// The limits of the session table. They decide what is applied, so every replica must have the same ones: a change of them changes the format of the log.
const (
	sessionsMax       = 4096    // a further one replaces the least recently used one
	sessionLife       = 1 << 20 // entries of the log after which an unused session expires
	sessionResults    = consensus.SessionWindow
	sessionResultSize = 64 << 10 // bytes
)

// sessions remembers the results of each client session by sequence number, so that a retry gets the first result. It is part of the replicated state.
type sessions struct {
	byID map[uint64]*session
	size int // of all results, in bytes
}

type session struct {
	id    uint64
	used  uint64
	floor uint64 // the results of sequence numbers up to this one are forgotten
	size  int
	// results by sequence number, ascending; each immutable.
	results []*wire.StoredResult
}

func newSessions() *sessions { return &sessions{byID: make(map[uint64]*session)} }

// open adds a session with the index of its entry as id, and removes the expired ones. It reports whether another session had to be removed before it
// expired.
func (t *sessions) open(index uint64) (evicted bool) {
	var oldest *session
	for id, s := range t.byID {
		if s.expired(index) {
			delete(t.byID, id)
			t.size -= s.size
			continue
		}
		if oldest == nil || s.used < oldest.used || s.used == oldest.used && id < oldest.id {
			oldest = s
		}
	}
	if len(t.byID) >= sessionsMax {
		delete(t.byID, oldest.id)
		t.size -= oldest.size
		evicted = true
	}
	t.byID[index] = &session{id: index, used: index}
	return evicted
}

func (s *session) expired(index uint64) bool { return s.used+sessionLife < index }

// find returns the session of a command and, if the command was applied before, its result. It returns no session if it can't tell whether the command was
// applied: the session has expired, or the result is forgotten.
func (t *sessions) find(id *consensus.ProposalID, index uint64) (*session, *wire.StoredResult) {
	s := t.byID[id.GetSession()]
	if s == nil || s.expired(index) || id.GetSequence() <= s.floor {
		return nil, nil
	}
	s.used = index
	i := s.position(id.GetSequence())
	if i < len(s.results) && s.results[i].GetSequence() == id.GetSequence() {
		return s, s.results[i]
	}
	return s, nil
}

func (s *session) position(sequence uint64) int {
	return sort.Search(len(s.results), func(i int) bool { return s.results[i].GetSequence() >= sequence })
}

// remember stores a result. Beyond the limits it forgets those of the lowest numbers, but never the last one.
func (s *session) remember(sequence, index uint64, result *anypb.Any, refusal *consensus.Failed) {
	r := &wire.StoredResult{Sequence: sequence, Index: index, Result: result, Refusal: refusal}
	s.results = slices.Insert(s.results, s.position(sequence), r)
	s.size += proto.Size(r)
	for len(s.results) > 1 && (len(s.results) > sessionResults || s.size > sessionResultSize) {
		s.size -= proto.Size(s.results[0])
		s.floor = s.results[0].GetSequence()
		s.results = slices.Delete(slices.Clone(s.results), 0, 1)
	}
}

// encode returns a copy of the table.
func (t *sessions) encode() *wire.SessionTable {
	out := &wire.SessionTable{}
	for _, s := range t.byID {
		out.Sessions = append(out.Sessions, &wire.SessionState{Id: s.id, Used: s.used, Floor: s.floor, Results: slices.Clone(s.results)})
	}
	sort.Slice(out.Sessions, func(i, j int) bool { return out.Sessions[i].GetId() < out.Sessions[j].GetId() })
	return out
}

func decodeSessions(m *wire.SessionTable) *sessions {
	t := newSessions()
	for _, s := range m.GetSessions() {
		in := &session{id: s.GetId(), used: s.GetUsed(), floor: s.GetFloor(), results: s.GetResults()}
		for _, r := range in.results {
			in.size += proto.Size(r)
		}
		t.byID[in.id] = in
		t.size += in.size
	}
	return t
}
