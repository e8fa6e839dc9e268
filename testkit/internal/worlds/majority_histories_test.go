package worlds_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// memberStep is one step in the history of a group. Its fields are node ids, or 0. A promotion and a
// removal in the same step are one change.
type memberStep struct{ away, join, promote, remove int }

func (s memberStep) String() string {
	switch {
	case s.away != 0:
		return fmt.Sprint("away", s.away)
	case s.join != 0:
		return fmt.Sprint("join", s.join)
	case s.remove == 0:
		return fmt.Sprint("promote", s.promote)
	case s.promote == 0:
		return fmt.Sprint("remove", s.remove)
	}
	return fmt.Sprint(s.promote, "for", s.remove)
}

// memberHistory is what has happened to a group that began with the voters 1, 2 and 3.
type memberHistory struct {
	steps []memberStep
	votes map[int]bool // has every member
	away  int
	joins int
}

func newMemberHistory(steps ...memberStep) memberHistory {
	h := memberHistory{votes: map[int]bool{1: true, 2: true, 3: true}}
	for _, s := range steps {
		h = h.then(s)
	}
	return h
}

func (h memberHistory) String() string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(h.steps), "[]"), " ", ",")
}

func (h memberHistory) then(s memberStep) memberHistory {
	h.steps, h.votes, h.away = append(slices.Clone(h.steps), s), maps.Clone(h.votes), max(h.away, s.away)
	if s.join != 0 {
		h.votes[s.join], h.joins = false, h.joins+1
	}
	if s.promote != 0 {
		h.votes[s.promote] = true
	}
	delete(h.votes, s.remove)
	return h
}

func (h memberHistory) members() []int { return slices.Sorted(maps.Keys(h.votes)) }

func (h memberHistory) voters() []int {
	return slices.DeleteFunc(h.members(), func(id int) bool { return !h.votes[id] })
}

// hasQuorum reports whether the voters are a majority without the node that is away.
func (h memberHistory) hasQuorum() bool {
	all := h.voters()
	return 2*len(slices.DeleteFunc(h.voters(), func(id int) bool { return id == h.away })) > len(all)
}

// distinct returns the members, but only the last of the first voters that no step has named. Those are interchangeable.
func (h memberHistory) distinct() []int {
	isPlain := func(id int) bool { return id <= 3 && id != h.away }
	members := h.members()
	return slices.DeleteFunc(h.members(), func(id int) bool {
		return isPlain(id) && slices.ContainsFunc(members, func(other int) bool { return other > id && isPlain(other) })
	})
}

// nextSteps returns what can happen next. At most two nodes join.
func (h memberHistory) nextSteps() (steps []memberStep) {
	if h.joins < 2 {
		steps = append(steps, memberStep{join: 4 + h.joins})
	}
	for _, id := range h.distinct() {
		if h.away == 0 {
			steps = append(steps, memberStep{away: id})
		}
		if id != h.away {
			steps = append(steps, memberStep{remove: id})
		}
		if h.votes[id] {
			continue
		}
		steps = append(steps, memberStep{promote: id})
		for _, old := range h.distinct() {
			if h.votes[old] && old != h.away {
				steps = append(steps, memberStep{promote: id, remove: old})
			}
		}
	}
	return steps
}

// continuations returns all histories with up to so many further changes, in which a node misses at least one change and
// is a voter at the end.
func (h memberHistory) continuations(changes int) (all []memberHistory) {
	if h.votes[h.away] && h.steps[len(h.steps)-1].away == 0 {
		all = append(all, h)
	}
	if changes == 0 {
		return all
	}
	for _, s := range h.nextSteps() {
		left := changes - 1
		if s.away != 0 {
			left = changes
		}
		if next := h.then(s); next.hasQuorum() {
			all = append(all, next.continuations(left)...)
		}
	}
	return all
}

// majorities returns the smallest majorities of the voters.
func (h memberHistory) majorities() (all [][]int) {
	voters := h.voters()
	for mask := range 1 << len(voters) {
		var chosen []int
		for i, id := range voters {
			if mask>>i&1 == 1 {
				chosen = append(chosen, id)
			}
		}
		if len(chosen) == len(voters)/2+1 {
			all = append(all, chosen)
		}
	}
	return all
}
