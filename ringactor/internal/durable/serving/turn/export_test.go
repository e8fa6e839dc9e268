package turn

import (
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/views"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Most tests are outside of the package, because they use package harness, which imports it.

const (
	MaxImportedAtOnce = maxImportedAtOnce
	MaxTurnBytes      = maxTurnBytes
	RecordsPerStep    = recordsPerStep
)

var (
	AbortedEarlier = abortedEarlier
	FailureOf      = failureOf
	ReminderPause  = reminderPause
)

type (
	EraseKeys   = eraseKeys
	ExpireKeys  = expireKeys
	Release     = release
	TendIndexes = tendIndexes
)

func (t *Task) Progress() Progress { return t.at }

func (b *Batch) Base() *replica.State   { return &b.base }
func (b *Batch) Partition() *Partition  { return b.p }
func (b *Batch) View() *views.Partition { return b.view() }
func (b *Batch) IsUsed(key string) bool { return b.isUsed(key) }

func (b *Batch) SetBudget(budget consensus.Budget) { b.allowance.budget = budget }
func (b *Batch) SetLevel(level uint32)             { b.level = level }
func (b *Batch) SetShare(share *keymap.Share)      { b.Split.setShare(share) }

func (b *Batch) AddID(r *Request, reply *protocol.Reply) { b.ids.addID(r, reply) }
func (b *Batch) Enqueue(it *messages.Pending)            { b.Inbox.enqueue(it) }
func (b *Batch) Post(it *messages.Pending)               { b.outbox.post(it) }
func (b *Batch) Publish(all []*events.Event)             { b.Events.publish(all) }
func (b *Batch) Reclaim(key string, edit unique.Edit)    { b.uniques.Reclaim(key, edit) }
func (b *Batch) Visit(h *transactions.Hop)               { b.Chain.visit(h) }

func (b *Batch) AddDueReminder(key string, message *anypb.Any) {
	b.timers.addReminder(b.timers.newReminder(key, message, 0, false))
}

// Call runs a turn without the gate and without a client session.
func (b *Batch) Call(r *Request) *partition.Failed { return b.path.call(r, Verdict{}).failed }

// CommitState gives a new key a state, as the commit of a transaction does.
func (b *Batch) CommitState(key string, state []byte) error {
	e := changes{after: state}
	err := b.writer.derive(key, &e, true)
	b.writer.addTurn(key, e)
	return err
}

func (b *Batch) DeleteKey(key string) error { return b.writer.deleteKey(&Request{Key: key}).err() }

func (b *Batch) ImportKeys(m *protocol.ImportKeys) *protocol.ImportedKeys {
	return b.importer.importKeys(m)
}

func (b *Batch) Purge(r *Request, m *protocol.Purge) (*protocol.Stepped, error) {
	return b.Operator.purge(r, m)
}

func (b *Batch) SetPause(m *protocol.SetPause) (*protocol.PauseSet, error) {
	return b.Operator.setPause(m)
}
