package worlds_test

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// pursePause is an operator's pause of one key. No key has two, because a late resume could end the second.
type pursePause struct {
	key       purseKey
	confirmed time.Duration // when the command returned, 0 unless it has succeeded
	lifted    time.Duration // when the first resume began, 0 until then
}

// covers reports whether the key was certainly paused during a time.
func (p *pursePause) covers(from, to time.Duration) bool {
	return p.confirmed != 0 && p.confirmed < from && (p.lifted == 0 || to < p.lifted)
}

func (m *market) planPauses() {
	for _, keys := range [][]purseKey{m.accounts, m.tickets} {
		if m.rand.IntN(3) == 0 {
			continue
		}
		p := &pursePause{key: keys[m.rand.IntN(len(keys))]}
		m.pauses = append(m.pauses, p)
		at, length := m.drawMoment(), time.Duration(100+m.rand.IntN(3000))*time.Millisecond
		if p.key.Kind == ticketKind { // its life ends during the pause
			m.plan(at, purseChange{purseKey: p.key, Operation: len(m.operations) + 1})
			at, length = at+m.lifetime/2, m.lifetime
		}
		m.After(at, func() {
			m.onAnyNode(func(ctx context.Context, n *node.Node) {
				if p.lifted == 0 {
					m.pause(ctx, n, p, length)
				}
			})
		})
		m.After(at+length+300*time.Millisecond, func() { m.resume(p) })
	}
}

// pause pauses a key for a while, and compares its states at the beginning and at the end.
func (m *market) pause(ctx context.Context, n *node.Node, p *pursePause, length time.Duration) {
	k, err := ringactor.Inspect(ctx, n, m.kinds[p.key.Kind].Name)
	if err != nil {
		return
	}
	if _, err = k.SetPause(ctx, p.key.Key, true); err != nil {
		return
	}
	p.confirmed = m.Now()
	lock, lockErr := k.LockOf(ctx, p.key.Key) // a step that has had its turn may still commit
	before, beforeErr := m.scanFor(ctx, n, p.key)
	sleepErr := testkit.Sleep(ctx, length)
	after, afterErr := m.scanFor(ctx, n, p.key)
	if errors.Join(lockErr, beforeErr, sleepErr, afterErr) == nil && lock == nil && p.lifted == 0 && !m.mayBeDeleted(p.key, p.confirmed, m.Now()) {
		m.Require(txPaused, reflect.DeepEqual(before, after), "%s has changed from %+v to %+v", p.key.Key, before, after)
		m.Sometimes("transactions: a key with a state is paused", len(before.Log) > 0)
	}
}

// scanFor reads the state of a key without a turn.
func (m *market) scanFor(ctx context.Context, n *node.Node, key purseKey) (purse, error) {
	for x, err := range m.kinds[key.Kind].Scan(ctx, n) {
		if err != nil || x.Key == key.Key {
			return x.State, err
		}
	}
	return purse{}, nil
}

func (m *market) resume(p *pursePause) {
	p.lifted = cmp.Or(p.lifted, m.Now())
	m.onAnyNode(func(ctx context.Context, n *node.Node) {
		if k, err := ringactor.Inspect(ctx, n, m.kinds[p.key.Kind].Name); err == nil {
			_, _ = k.SetPause(ctx, p.key.Key, false) // resumeAll tries again
		}
	})
}

// resumeAll is repeated until the world is at rest, because a pause may arrive late or return with a restore.
func (m *market) resumeAll() {
	for _, p := range m.pauses {
		m.resume(p)
	}
}

// checkNotPaused is for an operation that has had a turn of a key at some moment between two times.
func (m *market) checkNotPaused(key purseKey, operation int, from, to time.Duration) {
	for _, p := range m.pauses {
		m.Require(txPaused, p.key != key || !p.covers(from, to), "operation %d has had a turn of %s between %v and %v, which was paused at %v", operation, key.Key, from, to, p.confirmed)
	}
}
