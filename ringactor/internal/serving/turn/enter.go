package turn

import (
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/keymap"
)

// Verdict is what an input meets on its way to the handler. The zero value lets it pass.
type Verdict struct {
	gate.Condition
	// Why explains the conditions from gate.PutOff on.
	Why *partition.Failed
}

// IsOpen reports whether the input may go on.
func (v Verdict) IsOpen() bool { return v.Condition == gate.Open }

// Gate returns the gate for one state of the partition.
func (p *Partition) Gate(tx *store.Tx, share *keymap.Share) gate.Gate {
	return gate.Gate{Tx: tx, Share: share, StandIn: p.Settings.StandIn, AppPaused: p.AppPaused && p.hasAppCode()}
}

// hasAppCode is false for the hidden kind of unique values, whose handler is the runtime's own. Operators need
// it to delete keys while the app is paused.
func (p *Partition) hasAppCode() bool { return p.Group.Kind != unique.Kind }

// Gate returns the gate after the changes so far.
func (b *Batch) Gate() gate.Gate { return b.p.Gate(b.tx, b.base.Share) }

// enter takes an input through the gate, and then lets its key expire if that is due.
func (b *Batch) enter(r *Request, e gate.Entrance) Verdict {
	if c := b.Gate().Judge(r.Key, e); c != gate.Open {
		return Verdict{Condition: c}
	}
	return b.expiry.expireBefore(r)
}

// screen comes right before the app's code gets an input.
func (b *Batch) screen(r *Request) Verdict {
	b.p.Runner.BeginTurn(r)
	b.told.input = r
	if b.p.Screen == nil || !b.p.hasAppCode() {
		return Verdict{}
	}
	return b.p.Screen(r)
}

// stopped returns the result of an input that has not reached its key.
func (b *Batch) stopped(key string, v Verdict) result {
	if v.Why != nil {
		return result{failed: v.Why, final: v.Condition == gate.SetAside}
	}
	return result{failed: b.Gate().Refusal(v.Condition, b.p.Group, key)}
}

// refusal returns what keeps an entrance from a key, or nil. It is for those that don't read the key's state,
// and so need no expiry.
func (b *Batch) refusal(key string, e gate.Entrance) *partition.Failed {
	g := b.Gate()
	return g.Refusal(g.Judge(key, e), b.p.Group, key)
}

// screenEdit comes before the functions of indexes get a state from an operator or from a stored intent. They run
// although the app is paused, because an import is one way to replace a state that crashes the handler.
func (b *Batch) screenEdit(key string, state []byte) error {
	if s := &b.p.Settings; b.p.AppPaused || len(s.Indexes.List())+len(s.Uniques.List()) == 0 {
		return nil
	}
	r := indexing(key, state)
	r.IsStep = true
	return b.stopped(key, b.screen(r)).err()
}
