package check

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
	"google.golang.org/protobuf/proto"
)

// Outcome is how an operation ended.
type Outcome int

const (
	// OK: it took effect, and the output is its result.
	OK Outcome = iota
	// Failed: it had no effect.
	Failed
	// Unknown: it may have taken effect, or may still do so.
	Unknown
	// WrongType: the answer has another type than the client expects. It fails the seed.
	WrongType
)

func (o Outcome) String() string { return [...]string{"ok", "failed", "unknown", "wrong type"}[o] }

// Operation is one request of a client to a replicated state machine, with its outcome.
type Operation struct {
	Client, Node  int
	Group         string // the Raft group that was asked, or another actor
	Call, Return  time.Duration
	Input, Output any
	Outcome       Outcome
	// Command is what was proposed, nil for a read.
	Command proto.Message
	// Index is where in the log it was applied or read, as its answer says; 0 where there was none.
	Index uint64
	// Refused says that the state machine refused a read, such as one of a key that does not exist. Such an answer has no index.
	Refused bool
}

// ErrNoOrder says that the log does not order a history: some answers do not come from a Raft group.
var ErrNoOrder = errors.New("operations without a log index")

// Linearizable checks the operations of clients on this group by a sequential model. The log gives the order, so there is no search: the time is
// linear, and the error names the operation that is wrong.
func (g *Raft) Linearizable(model porcupine.Model, history []Operation) error {
	h := &timeline{group: g, model: model, all: history, claimed: make(map[uint64]bool)}
	for _, check := range []func() error{h.claimAnswered, h.claimUnknown, h.checkUnclaimed, h.checkRealTime, h.checkOutputs} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// timeline puts the operations of a history into the order of the log.
type timeline struct {
	group   *Raft
	model   porcupine.Model
	all     []Operation
	claimed map[uint64]bool // indexes of the log that belong to an operation
	ordered []Operation     // that took effect
	refused []Operation     // reads without an index
}

func (h *timeline) describe(o Operation) string {
	what := fmt.Sprintf("%v → %v", o.Input, o.Output)
	if h.model.DescribeOperation != nil && o.Outcome == OK {
		what = h.model.DescribeOperation(o.Input, o.Output)
	}
	return fmt.Sprintf("client %d's %q through node %d (t=%.3fs to %.3fs, index %d)", o.Client, what, o.Node, o.Call.Seconds(), o.Return.Seconds(), o.Index)
}

// claimAnswered checks that a command that was acknowledged is in the log where its answer says.
func (h *timeline) claimAnswered() error {
	for _, o := range h.all {
		switch {
		case o.Outcome != OK:
			continue
		case o.Index == 0 && !o.Refused:
			return ErrNoOrder
		case o.Index == 0:
			h.refused = append(h.refused, o)
			continue
		case o.Command != nil && !slices.Contains(h.group.commands[hash(o.Command)], o.Index):
			return fmt.Errorf("%s was acknowledged, and no replica applied it there", h.describe(o))
		case o.Command != nil && h.claimed[o.Index]:
			return fmt.Errorf("%s was acknowledged at the index of another operation", h.describe(o))
		}
		if o.Command != nil {
			h.claimed[o.Index] = true
		}
		h.ordered = append(h.ordered, o)
	}
	return nil
}

// claimUnknown finds out which operations of unknown outcome took effect.
func (h *timeline) claimUnknown() error {
	for _, o := range h.all {
		if o.Outcome != Unknown || o.Command == nil {
			continue
		}
		for _, index := range h.group.commands[hash(o.Command)] {
			if !h.claimed[index] {
				h.claimed[index] = true
				o.Index = index
				h.ordered = append(h.ordered, o)
				break
			}
		}
	}
	return nil
}

// checkUnclaimed checks that a command is applied no more often than it was proposed, and never where its client was told that it had no effect.
func (h *timeline) checkUnclaimed() error {
	for _, o := range h.all {
		if o.Command == nil {
			continue
		}
		for _, index := range h.group.commands[hash(o.Command)] {
			switch {
			case h.claimed[index]:
			case o.Outcome == Failed:
				return fmt.Errorf("%s failed without effect, and was applied at index %d", h.describe(o), index)
			default:
				return fmt.Errorf("%s was applied again at index %d", h.describe(o), index)
			}
		}
	}
	return nil
}

// checkRealTime checks that an operation that began after another had ended comes behind it in the log.
func (h *timeline) checkRealTime() error {
	var ended []Operation // by return
	for _, o := range h.ordered {
		if o.Outcome == OK {
			ended = append(ended, o)
		}
	}
	begun := slices.Clone(ended)
	slices.SortStableFunc(ended, func(a, b Operation) int { return cmp.Compare(a.Return, b.Return) })
	slices.SortStableFunc(begun, func(a, b Operation) int { return cmp.Compare(a.Call, b.Call) })
	var last Operation // of those that had ended, the one with the highest index
	next := 0
	for _, o := range begun {
		for ; next < len(ended) && ended[next].Return < o.Call; next++ {
			if ended[next].Index > last.Index {
				last = ended[next]
			}
		}
		if o.Index < last.Index || o.Index == last.Index && o.Command != nil {
			return fmt.Errorf("%s began after the end of %s, and comes before it in the log", h.describe(o), h.describe(last))
		}
	}
	return nil
}

// checkOutputs runs the model over each part of the history in the order of the log.
func (h *timeline) checkOutputs() error {
	slices.SortStableFunc(h.ordered, func(a, b Operation) int {
		if c := cmp.Compare(a.Index, b.Index); c != 0 {
			return c
		}
		return cmp.Compare(isRead(a), isRead(b)) // a read sees the command at its index
	})
	all := slices.Concat(h.ordered, h.refused)
	operations := make([]porcupine.Operation, len(all))
	for i, o := range all {
		operations[i] = porcupine.Operation{ClientId: i, Input: o.Input, Output: o.Output}
	}
	parts := [][]porcupine.Operation{operations}
	if h.model.Partition != nil {
		parts = h.model.Partition(operations)
	}
	for _, part := range parts {
		var refused []Operation
		run := &partRun{timeline: h, states: []stateAt{{0, h.model.Init()}}}
		for _, op := range part {
			if op.ClientId >= len(h.ordered) {
				refused = append(refused, all[op.ClientId])
			} else if err := run.step(all[op.ClientId]); err != nil {
				return err
			}
		}
		for _, o := range refused {
			if err := run.find(o); err != nil {
				return err
			}
		}
	}
	return nil
}

// partRun is the run of the model over one part of a history.
type partRun struct {
	*timeline
	states []stateAt // after each command
	last   []string  // the last commands, for a failure
}

type stateAt struct {
	index uint64
	state any
}

func (p *partRun) step(o Operation) error {
	state := p.states[len(p.states)-1].state
	ok, next := p.model.Step(state, o.Input, o.Output)
	if !ok {
		return fmt.Errorf("%s is not what the log says: the state was %v, after\n  %s", p.describe(o), state, strings.Join(p.last, "\n  "))
	}
	if o.Command != nil {
		p.states = append(p.states, stateAt{o.Index, next})
		if p.last = append(p.last, p.describe(o)); len(p.last) > 3 {
			p.last = p.last[1:]
		}
	}
	return nil
}

// find looks for a state that explains a read without an index: one between the operations that had ended before it and those that began after it.
func (p *partRun) find(o Operation) error {
	least, most := uint64(0), uint64(math.MaxUint64)
	for _, other := range p.ordered {
		if other.Outcome == OK && other.Return < o.Call {
			least = max(least, other.Index)
		}
		if other.Call > o.Return {
			most = min(most, other.Index-uint64(1-isRead(other))) //nolint:gosec // 0 or 1
		}
	}
	for i, s := range p.states {
		over := i+1 < len(p.states) && p.states[i+1].index <= least
		if ok, _ := p.model.Step(s.state, o.Input, o.Output); ok && !over && s.index <= most {
			return nil
		}
	}
	return fmt.Errorf("%s was refused, and no state between index %d and %d explains it", p.describe(o), least, most)
}

func isRead(o Operation) int {
	if o.Command == nil {
		return 1
	}
	return 0
}
