package delivery

import (
	"context"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	pb "github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/deliverypb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/logcalls"
)

// deadPerPage is the size of a page of [Store.Dead].
const deadPerPage = 1000

// Store reads and changes the queues of one kind, from any node. Its methods block, and are safe for concurrent use.
type Store struct {
	system *actor.ActorSystem
	kind   ringactor.Kind
	view   *topicview.View
}

// NewStore returns the store for the kind with a name.
func NewStore(n ringactor.Node, kind string) *Store {
	return &Store{system: n.System(), kind: Kind(kind), view: topicview.Of(n.System())}
}

// System makes the store a ringactor.Node.
func (st *Store) System() *actor.ActorSystem { return st.system }

// Exists reports whether the node's copy of the metadata has the kind.
func (st *Store) Exists() bool { return st.view.Table().State.Kind(st.kind.Name) != nil }

// Level returns the feature level that all nodes have, or 0 while that is unknown.
func (st *Store) Level() uint32 { return st.view.Table().Level }

type request = proto.Message

func (st *Store) request(ctx context.Context, key string, message request) (*pb.Answer, error) {
	return ringactor.Request[*pb.Answer](ctx, st, st.kind, key, message)
}

// Settings returns a queue's settings in the order of their names. A queue that doesn't exist has none.
func (st *Store) Settings(ctx context.Context, queue string) ([]Setting, error) {
	answer, err := st.request(ctx, headKey(queue), &pb.ReadHead{})
	return settingsOf(answer.GetHead()), err
}

// Configure sets some settings and removes others. It creates the queue if necessary. The caller limits their sizes.
func (st *Store) Configure(ctx context.Context, queue string, set []Setting, unset []string) error {
	message := &pb.Configure{Unset: unset}
	for _, s := range set {
		message.Set = append(message.Set, &pb.Setting{Name: s.Name, Value: s.Value, User: s.User})
	}
	_, err := st.request(ctx, headKey(queue), message)
	return err
}

// Subscribe notes which partitions of a topic are older than a queue, unless that is noted already. The topic needn't
// exist, but the queue must.
func (st *Store) Subscribe(ctx context.Context, queue, topic string) error {
	if err := logcalls.Refresh(ctx, st.system, topic); err != nil {
		return err
	}
	_, err := st.subscribe(ctx, queue, topic)
	return err
}

func (st *Store) subscribe(ctx context.Context, queue, topic string) (*pb.Subscription, error) {
	t, _ := st.view.Partition(topic, 0)
	message := &pb.Subscription{Topic: topic, TopicId: hex.EncodeToString(t.GetId()), Partitions: t.GetPartitions()}
	answer, err := st.request(ctx, headKey(queue), message)
	return answer.GetSubscription(), err
}

// states returns the states of the keys with a prefix.
func (st *Store) states(ctx context.Context, prefix string) (all []ringactor.KeyState[*pb.State], _ error) {
	for found, err := range ringactor.Scan[*pb.State](ctx, st, st.kind, ringactor.Prefix(prefix)) {
		if err != nil {
			return nil, err
		}
		all = append(all, found)
	}
	return all, nil
}

// Delete removes a queue with its settings, its progress and its dead records. It is safe to repeat after an error.
func (st *Store) Delete(ctx context.Context, queue string) error {
	if _, err := st.request(ctx, headKey(queue), &pb.Remove{}); err != nil { // without it, no partition begins again
		return err
	}
	return st.removeAll(ctx, headKey(queue))
}

// Forget removes a queue's progress and dead records in one topic. It is safe to repeat after an error.
func (st *Store) Forget(ctx context.Context, queue, topic string) error {
	if err := st.removeAll(ctx, headKey(queue)+topic+"/"); err != nil {
		return err
	}
	_, err := st.request(ctx, headKey(queue), &pb.Unsubscribe{Topic: topic})
	return err
}

func (st *Store) removeAll(ctx context.Context, prefix string) error {
	states, err := st.states(ctx, prefix)
	if err != nil {
		return err
	}
	return logcalls.ForEach(ctx, st, len(states), requestTimeout, func(ctx context.Context, i int) error {
		_, err := st.request(ctx, states[i].Key, &pb.Remove{})
		return err
	})
}

// Locate returns the cursor for the target of a reset.
func Locate(ctx context.Context, logs *topiclog.Client, topic string, partition uint32, to inspection.ResetConsumer) (topiclog.Cursor, error) {
	return logcalls.Locate(ctx, logs, topic, partition, to)
}

// A Move takes a queue to another place in one partition.
type Move struct {
	Topic     string
	Partition uint32
	To        topiclog.Cursor
	// From is set by [Store.Move], to the offset of the first unfinished record before the move.
	From uint64
}

// Move forgets the open records of some partitions, and the dead ones from their new places on. It also works while
// workers run, whose acknowledgements are then refused. After an error, some of the partitions may have moved.
func (st *Store) Move(ctx context.Context, queue string, moves []Move) error {
	if _, err := st.request(ctx, headKey(queue), &pb.ReadHead{Creates: true}); err != nil {
		return err
	}
	var topics []string
	for _, m := range moves {
		topics = append(topics, m.Topic)
	}
	slices.Sort(topics)
	for _, name := range slices.Compact(topics) {
		if _, err := st.subscribe(ctx, queue, name); err != nil {
			return err
		}
	}
	return logcalls.ForEach(ctx, st, len(moves), requestTimeout, func(ctx context.Context, i int) error {
		m := &moves[i]
		message := &pb.Move{TopicId: m.To.TopicID, To: positionOf(m.To)}
		answer, err := st.request(ctx, partitionKey(queue, m.Topic, m.Partition), message)
		m.From = answer.GetNumber()
		return err
	})
}

// Dead returns a page of the dead records in some partitions of a queue. from is empty, or the Next of the page before.
func (st *Store) Dead(ctx context.Context, q *Queue, from string) (*inspection.DeadRecords, error) {
	var first topic.Key
	var offset uint64
	if _, err := fmt.Sscanf(from, "%d/%d/%s", &offset, &first.Partition, &first.Topic); err != nil && from != "" {
		return nil, fmt.Errorf("%w: %.80q is not the next field of a page", ringactor.ErrInvalid, from)
	}
	out := &inspection.DeadRecords{Records: []inspection.DeadRecord{}}
	for _, p := range q.Partitions {
		first.TopicID = p.Key.TopicID
		order := compareKeys(p.Key, first)
		if p.Dead == 0 || order < 0 {
			continue
		}
		list := &pb.ListDead{Limit: uint32(deadPerPage + 1 - len(out.Records))}
		if order == 0 {
			list.From = offset
		}
		answer, err := st.request(ctx, partitionKey(q.Name, p.Key.Topic, p.Key.Partition), list)
		if err != nil {
			return nil, err
		}
		for _, d := range answer.Dead {
			if len(out.Records) == deadPerPage {
				out.Next = fmt.Sprintf("%d/%d/%s", d.Offset, p.Key.Partition, p.Key.Topic)
				return out, nil
			}
			out.Records = append(out.Records, inspection.DeadRecord{
				Topic: p.Key.Topic, Partition: p.Key.Partition, Offset: d.Offset,
				Attempts: int(d.Attempts), Reason: d.Reason, Error: d.Error, Time: time.UnixMilli(d.AtMs).UTC(),
			})
		}
	}
	return out, nil
}

// Decide retries or drops dead records. After [ringactor.ErrUnknownOutcome], it may have done so in some partitions.
func (st *Store) Decide(ctx context.Context, q *Queue, d inspection.DecideDead) (*inspection.DeadDecided, error) {
	chosen := slices.DeleteFunc(slices.Clone(q.Partitions), func(p Partition) bool {
		return d.Topic != "" && d.Topic != p.Key.Topic || d.Partition != nil && *d.Partition != p.Key.Partition
	})
	switch {
	case d.Retry == d.Drop:
		return nil, fmt.Errorf("%w: want exactly one of retry and drop", ringactor.ErrInvalid)
	case len(chosen) == 0 && (d.Topic != "" || d.Partition != nil):
		return nil, fmt.Errorf("%w: the queue reads no such topic or partition", ringactor.ErrNotFound)
	case len(d.Offsets) > 0 && len(chosen) != 1:
		return nil, fmt.Errorf("%w: offsets belong to one partition, so name it and its topic", ringactor.ErrInvalid)
	case len(d.Offsets) > MaxDead:
		return nil, fmt.Errorf("%w: there are %d offsets, want at most %d", ringactor.ErrInvalid, len(d.Offsets), MaxDead)
	}
	chosen = slices.DeleteFunc(chosen, func(p Partition) bool { return p.Dead+p.Lost == 0 })
	counts := make([]uint64, len(chosen))
	err := logcalls.ForEach(ctx, st, len(chosen), requestTimeout, func(ctx context.Context, i int) error {
		key := chosen[i].Key
		message := &pb.Decide{TopicId: key.TopicID, Outcome: pb.Outcome_OUTCOME_RETURN, Offsets: d.Offsets}
		message.Below = math.MaxUint64
		if d.Drop {
			message.Outcome = pb.Outcome_OUTCOME_ACCEPT
			message.ClearsLost = len(d.Offsets) == 0
		}
		answer, err := st.request(ctx, partitionKey(q.Name, key.Topic, key.Partition), message)
		counts[i] = answer.GetNumber()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%w: some partitions may be done: %s", ringactor.ErrUnknownOutcome, err.Error())
	}
	out := &inspection.DeadDecided{}
	for _, count := range counts {
		out.Records += count
	}
	if out.Records == 0 && len(d.Offsets) > 0 {
		return nil, fmt.Errorf("%w: none of these records is dead", ringactor.ErrNotFound)
	}
	return out, nil
}
