package hosting

import "github.com/hupe1980/rivven-cluster/actors/consensus"

// committedEntry is an entry that this node's replica knows to be committed.
type committedEntry struct {
	index uint64
	term  uint64 // 0: unknown
}

// lastCommitted returns the last committed entry on this node's disk.
func (h *host) lastCommitted(group string) committedEntry {
	log := h.cfg.Replica.Store.Reader
	e := committedEntry{index: log.State(group).HardState.GetCommit()}
	if term, err := log.Term(group, e.index); err == nil {
		e.term = term
	}
	return e
}

// lostBy reports whether a leader that was asked for the term of the entry lacks it. A removed
// replica gets no appends, so it can't find that out itself.
func (e committedEntry) lostBy(leader *consensus.Status) bool {
	return leader.GetLastIndex() < e.index || e.term != 0 && leader.GetEntryTerm() != 0 && leader.GetEntryTerm() != e.term
}
