package consumer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/internal/destructive"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

// queueSuffix tells a queue from a consumer with the same name, as while an app turns one into the other.
const queueSuffix = ".queue"

// QueueKindOf returns the name of the durable kind that stores a queue's delivery state. Roles refer to it.
func QueueKindOf(name string) string { return QueuePrefix + strings.TrimSuffix(name, queueSuffix) }

func isQueue(n ringactor.Node, name string) bool {
	state := topicview.Of(n.System()).Table().State
	return strings.HasSuffix(name, queueSuffix) || state.Kind(KindPrefix+name) == nil && state.Kind(QueuePrefix+name) != nil
}

// KindOf is like [QueueKindOf], for a name from [Names].
func KindOf(n ringactor.Node, name string) string {
	if isQueue(n, name) {
		return QueueKindOf(name)
	}
	return KindPrefix + name
}

// storedQueue is a queue as any node can read it. It has only the partitions of its present topic.
type storedQueue struct {
	*delivery.Queue
	store *delivery.Store
}

func topicOf(q *delivery.Queue) string {
	for _, s := range q.Settings {
		if s.Name == topicSetting {
			return s.Value
		}
	}
	return ""
}

func partitionsOf(q *delivery.Queue) []delivery.Partition {
	name := topicOf(q)
	return slices.DeleteFunc(slices.Clone(q.Partitions), func(p delivery.Partition) bool { return p.Key.Topic != name })
}

func loadQueue(ctx context.Context, n ringactor.Node, name string) (storedQueue, error) {
	name = strings.TrimSuffix(name, queueSuffix)
	if err := checkName(name); err != nil {
		return storedQueue{}, err
	}
	store := delivery.NewStore(n, QueuePrefix+name)
	q, err := store.Read(ctx, name)
	if errors.Is(err, ringactor.ErrNotFound) {
		return storedQueue{}, fmt.Errorf("%w: there is no queue %q", ringactor.ErrNotFound, name)
	} else if err != nil {
		return storedQueue{}, fmt.Errorf("queue %s can't be read: %w", name, err)
	}
	q.Partitions = partitionsOf(q)
	return storedQueue{q, store}, nil
}

// problem says why the queue has no partitions, or is empty.
func (q storedQueue) problem() string {
	switch {
	case topicOf(q.Queue) == "":
		return "it hasn't started yet"
	case len(q.Partitions) == 0:
		return "its topic doesn't exist, or is no log"
	}
	return ""
}

func describeQueue(ctx context.Context, n ringactor.Node, name string) (*inspection.Consumer, error) {
	q, err := loadQueue(ctx, n, name)
	if err == nil {
		err = q.store.Measure(ctx, topiclog.NewClient(n), q.Queue)
	}
	if err != nil {
		return nil, err
	}
	total := delivery.Sum(q.Partitions)
	out := &inspection.Consumer{
		Name: name, Kind: QueuePrefix + q.Name, Topic: topicOf(q.Queue), Problem: q.problem(),
		Lag: total.Lag, Failing: total.Failing, Unknown: total.Unknown, Queue: &total.QueueFigures,
	}
	for i := range q.Partitions {
		p := &q.Partitions[i]
		row := inspection.ConsumerPartition{
			Partition: p.Key.Partition, State: inspection.ConsumerRunning, Offset: p.Offset, Lag: p.Lag, Queue: &p.QueueFigures,
		}
		switch {
		case !p.HasBegun:
			row.State = inspection.ConsumerWaiting
		case p.Stopped != "":
			row.State = inspection.ConsumerStopped
		}
		if p.HasBegun {
			row.Cursor = topiclog.Cursor{TopicID: p.Key.TopicID, Offset: p.Offset}.String()
		}
		out.Partitions = append(out.Partitions, row)
	}
	return out, nil
}

// forReset returns a queue in the form of a consumer, whose cursors are at the first unfinished records.
func (q storedQueue) forReset() *resetting {
	r := &resetting{topic: topicOf(q.Queue), problem: q.problem()}
	for i := range q.Partitions {
		r.offsets = append(r.offsets, q.Partitions[i].Offset)
	}
	r.move = func(ctx context.Context, places []topiclog.Cursor, moves []inspection.CursorMove) error {
		all := make([]delivery.Move, len(moves))
		for i, m := range moves {
			all[i] = delivery.Move{Topic: r.topic, Partition: m.Partition, To: places[i]}
		}
		err := q.store.Move(ctx, q.Name, all)
		for i := 0; i < len(moves) && err == nil; i++ {
			moves[i].From = all[i].From
		}
		return err
	}
	return r
}

// Dead returns up to 1,000 of a queue's dead records. from is empty for the first page, and then the Next of the last one.
// Errors: [ringactor.ErrNotFound] if the cluster has no such queue, and those of [ringactor.Scan].
func Dead(ctx context.Context, n ringactor.Node, name, from string) (*inspection.DeadRecords, error) {
	q, err := loadQueue(ctx, n, name)
	if err != nil {
		return nil, err
	}
	return q.store.Dead(ctx, q.Queue, from)
}

// Decision says which dead records [Decide] retries or drops. It has the same fields as [inspection.DecideDead].
type Decision = inspection.DecideDead

// Decide retries or drops dead records of a queue, and returns their number. After [ringactor.ErrUnknownOutcome] it may
// have done so in some partitions.
func Decide(ctx context.Context, n ringactor.Node, name string, d Decision) (uint64, error) {
	q, err := loadQueue(ctx, n, name)
	if err != nil {
		return 0, err
	}
	decided, err := q.store.Decide(ctx, q.Queue, d)
	if d.Drop {
		destructive.LogCall(ctx, n.System(), destructive.Line{Operation: "consumer.Decide", Target: name}, err)
	}
	if err != nil {
		return 0, err
	}
	return decided.Records, nil
}
