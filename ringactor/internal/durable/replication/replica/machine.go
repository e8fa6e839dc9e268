package replica

import (
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/backupholds"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/erasures"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
)

// machine is the state machine of a partition's Raft group. It applies committed entries to a [State], and publishes
// each new state in its [Replica]. It never runs the app's code, because entries contain the results of turns.
type machine struct {
	replica *Replica
	public  func(State) io.WriterTo
	state   State
	// givenAway estimates the bytes of the records that a split has moved away, but that are still stored here. It
	// isn't replicated. See StateBytes.
	givenAway int64
	// patchedBytes is the size of all states that patches have produced since the last checkpoint began.
	patchedBytes int64
}

var (
	_ consensus.Checker  = (*machine)(nil)
	_ consensus.Digester = (*machine)(nil)
	_ consensus.Sizer    = (*machine)(nil)
	_ consensus.Budgeted = (*machine)(nil)
)

func (m *machine) Apply(e consensus.Entry) (proto.Message, error) {
	results, isEntry := e.Command.(*entry.Entry)
	hold, isHold := e.Command.(*backupholds.Hold)
	if !isEntry && !isHold {
		return nil, entry.Invalid("%T is not a command of a partition", e.Command)
	}
	if consensus.HasUnknownFields(e.Command) { // newer replicas apply these fields, so going on would diverge
		return nil, fmt.Errorf("%w: an entry has fields of a newer version: upgrade this node", consensus.ErrHalt)
	}
	if isHold {
		next, held := m.state.ApplyHold(hold)
		m.store(next) // the partition's clock has not moved
		return held, nil
	}
	next, err := m.after(e.Term, results)
	if err != nil {
		return nil, err
	}
	m.publish(next)
	m.expand(results)
	return nil, nil
}

func (m *machine) publish(s State) {
	if env := m.replica.env.Load(); env != nil {
		m.replica.appliedAt.Store(int64((*env).Boot()))
	}
	m.store(s)
}

func (m *machine) store(s State) {
	m.givenAway = m.givenAwayIn(&s)
	m.replica.givenAway.Store(m.givenAway)
	m.state = s
	m.replica.state.Store(&s)
}

func (m *machine) Check(command proto.Message) error { return Check(command) }

func (m *machine) Digest() uint64 { return m.state.Digest() }

// Query answers GetInfo. A linearizable query also waits until the replica has applied all that is committed.
func (m *machine) Query(request proto.Message) (proto.Message, error) {
	query, ok := request.(*GetInfo)
	if !ok {
		return nil, entry.Invalid("%T is not a query of a partition", request)
	}
	tx := m.state.Tx()
	info := &Info{
		Last: m.state.Last, Keys: uint64(keystates.Table.Len(tx)), Reminders: uint64(reminders.Table.Len(tx)), Digest: m.state.Digest(),
		Messages: messages.HaveFlowed(tx) || m.state.Share != nil,
	}
	if query.GetRemains() {
		info.Remains, info.Erasures, info.Peers = m.hasRemains(), erasures.TallyOf(tx).GetCompleted(), messages.Peers(tx)
	}
	return info, nil
}

// hasRemains reports whether records of erased keys may still be live here. During a split, each half has copies of
// keys that the other half may have erased. Their items are cleared at first, and removed later.
func (m *machine) hasRemains() bool {
	share := m.state.Share
	return share.GetSweeps() || share.GetSealedFor() != 0 || share.GetFilledBy() != 0 || share != nil && items.Clearing(m.state.Tx())
}

func (m *machine) Snapshot() (io.WriterTo, error) {
	if m.public != nil {
		return m.public(m.state), nil
	}
	return m.state, nil
}

func (m *machine) Restore(r io.Reader) error {
	s, err := ReadState(r)
	if err != nil {
		return err
	}
	m.publish(m.onNewFooting(s))
	return nil
}
