package turn

import (
	"errors"

	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol"
)

// Derived counts what a batch has done with indexes and expiry.
type Derived struct {
	// Refreshed is the number of keys that were indexed in the background.
	Refreshed, Expired, Queries uint64
}

// indexingURL stands for the type of a message where the app's code runs without one.
const indexingURL = "type.googleapis.com/rivven.effects.v1.Indexed"

// Derived returns those counts.
func (b *Batch) Derived() Derived {
	d := b.derived
	d.Refreshed = b.indexes.Refreshed
	return d
}

func (s *Survey) indexes() indexes.Keeper {
	p := s.Partition
	return indexes.Keeper{
		Kind: p.Group.Kind, Declared: p.Settings.Indexes, ExpireAfter: p.Settings.ExpireAfter, Tx: s.Tx, Share: s.Share, Level: s.Level, ClockMs: s.clockMs(),
	}
}

func (s *Survey) uniques() *unique.Keeper {
	p := s.Partition
	return &unique.Keeper{
		Kind: p.Group.Kind, Uniques: p.Settings.Uniques, StateVersion: p.Settings.Indexes.StateVersion(), Directory: p.Directory(), Tx: s.Tx, Share: s.Share, Level: s.Level,
	}
}

// hasUniques reports whether the program or a state has a unique index.
func (p *Partition) hasUniques(tx *store.Tx) bool {
	return len(p.Settings.Uniques.List())+unique.Declarations.Len(tx) > 0
}

func (b *Batch) uniques() *unique.Keeper {
	k := b.survey().uniques()
	k.Host, k.TimeMs = host{b}, b.Entry.TimeMs
	if b.Entry.Clock == nil {
		k.Level = min(k.Level, featurelevel.Clock)
	}
	return k
}

// host is all that packages indexes and claims see of a batch.
type host struct{ *Batch }

func (h host) Screen(key string, state []byte) (forGood bool, why error) {
	v := h.screen(indexing(key, state))
	return v.Condition == gate.SetAside || v.Condition == gate.Suspected, h.stopped(key, v).err()
}

// indexing returns the input that the screen sees where the functions of indexes run without a handler.
func indexing(key string, state []byte) *Request {
	return &Request{Key: key, Message: &anypb.Any{TypeUrl: indexingURL, Value: state}}
}

func (h host) Grow(write func()) { h.allowance.spend(h.tx, write) }

func (h host) LockedKeys() int { return transactions.Locks.Len(h.tx) }

func (h host) HasLockFrom(timeMs int64) bool {
	for lock := range transactions.LocksAfter(h.tx, "") {
		if lock.GetSinceMs() <= timeMs && h.base.Share.Owns(lock.GetKey()) {
			return true
		}
	}
	return false
}

func (h host) Reclaim(key string, edit unique.Edit) {
	if h.Gate().Admits(key, gate.Edit) {
		h.write(&Request{Key: key}, h.reclaiming(key, edit)) // after a failure, a later pass tries again
	}
}

func (h host) DropValue(key string) {
	if h.Gate().Admits(key, gate.Edit) {
		h.deleteKey(&Request{Key: key})
	}
}

// CallApp runs code of the application other than its handler, and turns a panic into an error.
func (h host) CallApp(f func() error) (err error) {
	call := func() {
		defer func() {
			if fault := recover(); fault != nil {
				err = &panicError{protocol.Failedf(partition.CodePanicked, "its function panicked: %v", fault).AsError(), zap.StackSkip("", 1).String}
			}
		}()
		err = f()
	}
	if h.p.Watch == nil {
		call()
	} else {
		h.p.Watch(call)
	}
	if panicked, ok := errors.AsType[*panicError](err); ok {
		h.reportPanic(h.told.input, "an index: "+panicked.Error(), panicked.stack)
	}
	return err
}

// panicError is a panic of the app's code.
type panicError struct {
	error
	stack string
}

func (e *panicError) Unwrap() error { return e.error }
