package turn

import (
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// Verdict says whether an input may go on to the handler, and if not, which condition stops it. The zero value lets it
// pass.
type Verdict struct {
	gate.Condition
	// Why is the error for the input. It is only set for gate.PutOff and the conditions that are declared after it.
	Why *partition.Failed
}

// IsOpen reports whether the input may go on.
func (v Verdict) IsOpen() bool { return v.Condition == gate.Open }

// Gate returns the gate, which says whether a key has moved, is paused or is locked, for a given state of the partition.
func (p *Partition) Gate(tx *store.Tx, share *keymap.Share) gate.Gate {
	return gate.Gate{
		Tx: tx, Share: share,
		StandIn: p.Settings.StandIn, TypesConflict: p.Settings.TypesConflict, AppPaused: p.AppPaused && p.hasAppCode(),
	}
}

// hasAppCode is false for the kinds of unique values and of consumers' cursors, whose handlers are the runtime's own.
// Operators need them to delete keys and to reset consumers while the app is paused.
func (p *Partition) hasAppCode() bool { return p.Group.Kind != unique.Kind && !p.Settings.IsBuiltIn }

// Gate returns the gate, which says whether a key has moved, is paused or is locked, as of the batch's changes so far.
func (b *builder) Gate() gate.Gate { return b.p.Gate(b.tx, b.base.Share) }

// path takes an input through the stages that the package comment describes. It has two halves, [path.enter] and
// [path.call], so that the caller can decide between them where an input waits if its key can't have a turn.
type path struct {
	*builder
	expirer *expirer
	guard   *guard
	invoker *invoker
	writer  *writer
	chain   *chain
}

// enter checks that an input's key hasn't moved and isn't paused or locked. It then deletes the key if that has expired.
func (pa *path) enter(r *Request, e gate.Entrance) Verdict {
	if c := pa.Gate().Judge(r.Key, e); c != gate.Open {
		return Verdict{Condition: c}
	}
	return pa.expirer.expireBefore(r)
}

// call screens an input, runs the handler and writes its changes. v comes from [path.enter], and unless it is open the
// input fails.
func (pa *path) call(r *Request, v Verdict) result {
	if r.Refusal != nil {
		return result{failed: r.Refusal}
	}
	if v.IsOpen() {
		v = pa.guard.screen(r)
	}
	if !v.IsOpen() {
		return pa.stopped(r.Key, v)
	}
	if transactions.Is(r.Message) {
		return pa.chain.transact(r)
	}
	e, res := pa.invoker.guarded(r)
	if res.failed != nil {
		return res
	}
	return pa.writer.write(r, &e)
}

// stopped turns a verdict that has kept an input from the handler into a failed result.
func (b *builder) stopped(key string, v Verdict) result {
	if v.Why != nil {
		return result{failed: v.Why, final: v.Condition == gate.SetAside}
	}
	return result{failed: b.Gate().Refusal(v.Condition, b.p.Group, key)}
}

// refusal returns the error if a key can't take this sort of input now, for example because it is locked, or else nil.
// Unlike [path.enter] it doesn't let the key expire, so it suits only inputs that don't read the key's state.
func (b *builder) refusal(key string, e gate.Entrance) *partition.Failed {
	g := b.Gate()
	return g.Refusal(g.Judge(key, e), b.p.Group, key)
}
