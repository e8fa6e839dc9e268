package turn

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/pauses"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// operator runs the commands with which operators change a partition, such as pause, purge, retry, drop and import.
type operator struct {
	*builder
	outbox    *outbox
	timers    *timers
	deferrals *deferrals
	split     *splitter
	guard     *guard
	writer    *writer
	uniques   *uniqueValues
	inbox     *inbox
	work      *openWork
	chain     *chain
	importer  *importer
	indexes   *indexes.Keeper

	// Retried lists the numbers of the messages and activities that an operator has made due.
	Retried []uint64
	// PausesChanged says that an operator has paused or resumed something.
	PausesChanged bool
}

// operate runs a request of an operator that changes something. Like a turn it takes effect at most once.
func (op *operator) operate(r *Request, request proto.Message) result {
	if !op.split.fits(r) {
		return op.stopped("", Verdict{Condition: gate.Moved})
	}
	var answer proto.Message
	var err error
	switch m := request.(type) {
	case *protocol.Resolve:
		err = op.resolve(m)
	case *protocol.ResolvePending:
		answer, err = op.resolveSelected(r, m)
	case *protocol.ResolveReminder:
		err = op.resolveReminder(m.GetRef(), m.GetDrop())
	case *protocol.DropOpen:
		err = op.dropOpen(m.GetRef())
	case *protocol.SetPause:
		answer, err = op.setPause(m)
	case *protocol.Purge:
		answer, err = op.purge(r, m)
	case *protocol.Erase:
		answer, err = op.erase(m)
	case *protocol.RebuildIndex:
		err = op.indexes.Rebuild(m)
	case *protocol.DeleteKey:
		return op.delete(&Request{Key: m.GetKey(), OfRuntime: true})
	case *protocol.Decide:
		err = op.chain.decide(m)
	case *protocol.RetireUnique:
		err = op.uniques.keeper().Retire(m.GetIndex())
	case *protocol.ImportKeys:
		answer = op.importer.importKeys(m)
	default:
		err = protocol.Invalid("%T is no request", request)
	}
	switch {
	case err != nil:
		return failure(r.Key, err)
	case answer == nil:
		return result{}
	}
	return result{answer: consensus.Pack(answer)}
}

// operateKey runs an operator's command for a single key: a deletion, an import, or the check of a unique value. Unlike
// a request to the whole partition, that may wait for a lock and begin a transaction.
func (op *operator) operateKey(r *Request) result {
	var m protocol.ForKey
	err := m.UnmarshalVT(r.Message.GetValue())
	switch records := m.GetImport().GetRecords(); {
	case err != nil:
		return failure(r.Key, err)
	case m.GetDelete() != nil:
		return op.delete(r)
	case len(records) == 1 && records[0].GetKey() == r.Key:
		return op.importer.importKey(r, m.GetImport())
	case m.GetCheck() != nil:
		return op.checkClaim(r, m.GetCheck())
	}
	return failure(r.Key, protocol.Invalid("the leader doesn't know this change of a key"))
}

func (op *operator) delete(r *Request) result {
	if failed := op.refusal(r.Key, gate.Edit); failed != nil {
		return result{failed: failed}
	}
	return op.writer.deleteKey(r)
}

func (op *operator) checkClaim(r *Request, m *protocol.CheckClaim) result {
	if failed := op.refusal(r.Key, gate.Edit); failed != nil {
		return result{failed: failed}
	}
	if err := op.guard.screenEdit(r.Key, keystates.Get(op.tx, r.Key)); err != nil {
		return failure(r.Key, err)
	}
	var edit unique.Edit
	if err := op.uniques.keeper().Check(&edit, r.Key, m); err != nil {
		return failure(r.Key, err)
	}
	e := op.uniques.reclaiming(r.Key, edit)
	e.checks = true
	return op.writer.write(r, e)
}

func (op *operator) setPause(m *protocol.SetPause) (*protocol.PauseSet, error) {
	key := m.GetKey()
	old, out := pauses.Get(op.tx, key), &protocol.PauseSet{}
	switch {
	case len(key) > protocol.MaxKey || !op.base.Share.Owns(key):
		return nil, protocol.Invalid("key %.100q is not of this partition", key)
	case m.GetForPurge() && old != nil && !old.GetForPurge():
	case !m.GetPaused():
		_, out.Changed = pauses.Table.Delete(op.tx, pauses.PositionOf(key))
	case old == nil && key != "" && pauses.Table.Len(op.tx) >= pauses.Max:
		return nil, &partition.Error{Code: partition.CodeBusy, Message: fmt.Sprintf("the partition has %d paused keys, which is the limit: resume some, or pause the whole kind", pauses.Max)}
	case old == nil || old.GetForPurge() != m.GetForPurge():
		pauses.Table.Put(op.tx, &pauses.Pause{Key: key, SinceMs: cmp.Or(old.GetSinceMs(), op.Entry.TimeMs), ForPurge: m.GetForPurge()})
		out.Changed = true
	}
	op.PausesChanged = op.PausesChanged || out.Changed
	out.Paused = pauses.Holds(op.tx, key)
	return out, nil
}

// undecided returns the error for an operator who tries to remove work while its key is locked by an undecided transaction.
func (op *operator) undecided() error {
	return protocol.Invalid(`its key waits for the decision of a transaction: see "rivven-node kinds locks %s"`, op.p.Group.Kind)
}

// reject answers a deferred request with an error, because an operator has dropped or purged it.
func (op *operator) reject(open *replies.OpenRequest, reason, text string) {
	op.deferrals.endRequest(open, nil, protocol.NewFailed(partition.CodeRejected, reason, text))
}

// dropOpen rejects a deferred request, or gives the key of an unanswered call a Failure.
func (op *operator) dropOpen(ref *protocol.Ref) error {
	position := string(ref.GetPosition())
	if open := replies.Deferred.Get(op.tx, position); ref.GetList() == protocol.Ref_LIST_DEFERRED && open != nil && op.base.Share.Owns(open.GetKey()) {
		if op.Gate().IsLocked(open.GetKey()) {
			return op.undecided()
		}
		op.reject(open, messages.ReasonDropped, droppedText)
		return nil
	}
	if a := messages.AwaitedTable.Get(op.tx, position); ref.GetList() == protocol.Ref_LIST_CALLS && a.IsCall() && op.base.Share.Owns(a.GetKey()) {
		op.inbox.enqueue(op.work.inPlaceOfAnswer(a, messages.ReasonDropped, droppedText+", but the call may still take effect"))
		op.work.giveUpCall(a)
		return nil
	}
	return &partition.Error{Code: partition.CodeNotFound, Message: "it has been answered in the meantime"}
}
