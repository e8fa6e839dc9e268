package snapshots

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
)

// Wipe continues a [wiping.Replica] for a group whose log begins after Index. It removes all snapshots
// before Index, and has the state file rewritten. The answer is *wiping.Progress.
type Wipe struct {
	Group string
	Index uint64
}

// wipeRound is the last [wiping.Node] that the snapshot actor was asked for.
type wipeRound struct {
	number   uint64
	unlisted checkpoint.UnlistedWait
}

// wipeResult is sent by the child that has looked at the files.
type wipeResult struct {
	to    *actor.PID
	waits string
}

func newWipeResult(to *actor.PID, waits string, err error) *wipeResult {
	if _, damaged := errors.AsType[*logbase.DamageError](err); damaged {
		waits = "the state file is damaged" // the details may quote a key
	} else if err != nil {
		waits = err.Error()
	}
	return &wipeResult{to, waits}
}

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that stops during a wipe.
func (*wipeResult) IgnoreDeadLetterLogging() {}

func (s *manager) wipe(ctx actor.Context, m *Wipe) {
	sender := ctx.Sender()
	if slices.ContainsFunc(s.inUse(), func(k refKey) bool { return k.group == m.Group && k.index < m.Index }) {
		respond(ctx, sender, wiping.WaitingFor("an earlier snapshot is being written or transferred"))
		return
	}
	s.runTask(ctx, func(*actor.PID) any {
		waits, err := wipeFiles(s.files, m)
		return newWipeResult(sender, waits, err)
	})
}

// inUse returns the snapshots that are being saved, sent or received, or wait for that.
func (s *manager) inUse() []refKey {
	keys := slices.SortedFunc(maps.Keys(s.beingSent()), refKey.compare)
	for _, id := range slices.Sorted(maps.Keys(s.saves)) {
		keys = append(keys, keyOf(&s.saves[id].msg.Ref))
	}
	for _, job := range s.saveQueue {
		keys = append(keys, keyOf(&job.msg.Ref))
	}
	return append(keys, slices.SortedFunc(maps.Keys(s.receives), refKey.compare)...)
}

func wipeFiles(files Files, m *Wipe) (waits string, err error) {
	refs, err := files.List(m.Group)
	damaged, damagedErr := files.Damaged(m.Group)
	for _, d := range damaged {
		refs = append(refs, d.Ref)
	}
	err = errors.Join(err, damagedErr)
	for _, ref := range refs {
		if ref.Index < m.Index {
			err = errors.Join(err, files.Remove(ref))
		}
	}
	if store := checkpoint.Of(files); store != nil && err == nil {
		return store.Wipe(m.Group, m.Index)
	}
	return "", err
}

func (s *manager) wipeNode(ctx actor.Context, m *wiping.Node) {
	store, sender := checkpoint.Of(s.files), ctx.Sender()
	if store == nil {
		respond(ctx, sender, &wiping.Progress{Done: true})
		return
	}
	if s.round == nil || s.round.number != m.Round {
		s.round = &wipeRound{number: m.Round}
	}
	wait := &s.round.unlisted
	s.runTask(ctx, func(*actor.PID) any {
		left, err := store.AwaitUnlisted(wait)
		if left == 0 {
			return newWipeResult(sender, "", err)
		}
		return newWipeResult(sender, fmt.Sprintf("backups, transfers or readers still use %d of the old state files", left), err)
	})
}

// stopReceiving ends the transfers for a group that is removed, because nobody would remove their files.
func (s *manager) stopReceiving(ctx actor.Context, group string) {
	for _, key := range slices.SortedFunc(maps.Keys(s.receives), refKey.compare) {
		if key.group == group {
			ctx.Stop(s.receives[key].child)
		}
	}
}
