package harness

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// directory implements keymap.Directory. Each kind has one partition, and never changes.
type directory struct{ l *Local }

func (d directory) Kind(name string) keymap.Kind {
	if d.l.kinds[name] == nil {
		return keymap.Kind{}
	}
	return keymap.Kind{ID: KindID, Partitions: 1}
}

func (d directory) Absent(name string, _ uint64) bool { return d.l.kinds[name] == nil }

func (directory) Partition(string, uint32) keymap.Partition { return keymap.Partition{} }

func (directory) AbsentSince(string) time.Duration { return 0 }

func (directory) Deletions() uint64 { return 0 }

func (directory) Regrouped() uint64 { return 0 }

func (directory) Config(string) ([]byte, uint64) { return nil, 0 }

func (directory) Index() uint64 { return 0 }

// runner implements turn.Runner for a harness, where a kind has only one partition, no load and no former leaders.
type runner struct {
	l      *Local
	random *rand.Rand
}

func (r runner) RandomNumber() uint64 { return r.random.Uint64() }

func (r runner) NewActivityID() string {
	return fmt.Sprintf("%016x%016x", r.random.Uint64(), r.random.Uint64())
}

func (runner) AdmitsPrepare(_ turn.PrepareLine, _ string, _, _ time.Duration) bool { return true }

func (runner) BeginTurn(*turn.Request)              {}
func (runner) TimeIsUp() bool                       { return false }
func (runner) DescribeLoad(*protocol.Stats)         {}
func (runner) Claim(*messages.Pending, uint64) bool { return true }
func (runner) HandedOver(*protocol.Handover)        {}
func (runner) OtherQueues() int64                   { return 0 }
func (runner) Drains(*store.Tx) bool                { return false }
func (runner) IsCrowded(*messages.Pending) bool     { return false }
func (runner) ErrorOf(*reminders.Reminder) string   { return "" }

func (runner) RunsOn(uint64) (uint64, bool) { return 0, false }
func (runner) Reported(_, _ uint64, _ bool) {}
func (runner) SendsRemoved() bool           { return false }
func (runner) ClaimsExamined() uint64       { return 0 }

// AllHaveReached is true because there is no other partition.
func (runner) AllHaveReached(*unique.Declaration) bool { return true }

// BacklogOf reports no backlog for the inbox, because a Local doesn't slow senders down when an inbox is long.
func (runner) BacklogOf(tx *store.Tx, place messages.Place) messages.Backlog {
	if place == messages.Inbox {
		return messages.Backlog{}
	}
	return messages.BacklogOf(tx, place)
}

func (r runner) Running(it *messages.Pending) turn.Running {
	if a := r.l.attemptOf(it); a != nil {
		return turn.Running{Left: a.kind.Settings.ActivityFor(it).Timeout}
	}
	return turn.Running{}
}
