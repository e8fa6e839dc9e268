package consumer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/internal/destructive"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/cursorpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/logcalls"
)

const (
	// boundsTimeout is how long Describe waits for a log, and resetTimeout how long Reset waits for a log or a cursor.
	boundsTimeout, resetTimeout = 2 * time.Second, 10 * time.Second
)

// Target says where [Reset] moves the cursors. It has the same fields as [inspection.ResetConsumer].
type Target = inspection.ResetConsumer

// Names lists the consumers and the queues in a node's copy of the metadata, in ascending order. If both have the same
// name, the queue is listed and found as NAME.queue.
func Names(n ringactor.Node) (names []string) {
	state := topicview.Of(n.System()).Table().State
	for k := range state.Kinds() {
		if name, ok := strings.CutPrefix(k.Name, KindPrefix); ok {
			names = append(names, name)
		}
		if name, ok := strings.CutPrefix(k.Name, QueuePrefix); ok {
			if state.Kind(KindPrefix+name) != nil {
				name += queueSuffix
			}
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// stored is a consumer as any node can read it.
type stored struct {
	cursors    ringactor.Kind
	topic      string
	partitions uint32
	records    map[string]*cursorpb.Record
	problem    string // why it has no partitions
}

func load(ctx context.Context, n ringactor.Node, name string) (*stored, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	cursors := cursorsOf(name)
	records, err := readAll(ctx, n, cursors)
	if errors.Is(err, ringactor.ErrNotFound) {
		return nil, fmt.Errorf("%w: there is no consumer %q", ringactor.ErrNotFound, name)
	} else if err != nil {
		return nil, fmt.Errorf("the cursors of consumer %s can't be read: %w", name, err)
	}
	s := &stored{cursors: cursors, records: records}
	s.topic = s.records[subscriptionKey].GetSubscription().GetTopic()
	if s.topic == "" {
		s.problem = "it hasn't started yet"
		return s, nil
	}
	err = logcalls.Refresh(ctx, n.System(), s.topic)
	switch t, _ := topicview.Of(n.System()).Partition(s.topic, 0); {
	case t == nil:
		s.problem = "its topic doesn't exist"
	case !t.Tracked:
		s.problem = "its topic is untracked, and so is no log"
	default:
		s.partitions = t.Partitions
	}
	return s, err
}

// cursorIn returns the zero value for a cursor that can't be parsed. Its worker reports that.
func cursorIn(r *cursorpb.Record) topiclog.Cursor {
	at, _ := topiclog.ParseCursor(r.GetProgress().GetCursor())
	return at
}

// Describe returns the cursor, lag, node and last error of each partition. It works on any node, and asks each log for its end.
// For a queue it adds the locked and the dead records.
// Errors: [ringactor.ErrNotFound] if the cluster has no such consumer, and those of [ringactor.Scan].
func Describe(ctx context.Context, n ringactor.Node, name string) (*inspection.Consumer, error) {
	if isQueue(n, name) {
		return describeQueue(ctx, n, name)
	}
	s, err := load(ctx, n, name)
	if err != nil {
		return nil, err
	}
	view, logs := topicview.Of(n.System()), topiclog.NewClient(n)
	nodes := hostsOf(view.Table().State, s.cursors.Name)
	out := &inspection.Consumer{Name: name, Kind: s.cursors.Name, Topic: s.topic, Problem: s.problem, Partitions: make([]inspection.ConsumerPartition, s.partitions)}
	err = logcalls.ForEach(ctx, n, len(out.Partitions), boundsTimeout, func(ctx context.Context, i int) error {
		number := uint32(i)
		r := s.records[keyOf(s.topic, number)]
		_, p := view.Partition(s.topic, number)
		out.Partitions[i] = describePartition(number, nodes.choose(number, p.GetLeader(), p.GetIsr()), r)
		if p.GetLeader() != 0 && out.Partitions[i].Cursor != "" {
			if start, end, err := logs.Bounds(ctx, s.topic, number); err == nil {
				out.Partitions[i].Lag = new(lagOf(cursorIn(r), start, end))
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, p := range out.Partitions {
		if p.State == inspection.ConsumerFailing || p.State == inspection.ConsumerLost {
			out.Failing++
		}
		if p.Lag == nil {
			out.Unknown++
		} else {
			out.Lag += *p.Lag
		}
	}
	return out, nil
}

func describePartition(number uint32, host uint64, r *cursorpb.Record) inspection.ConsumerPartition {
	p := r.GetProgress()
	out := inspection.ConsumerPartition{
		Partition: number, State: inspection.ConsumerRunning, Node: host, Cursor: p.GetCursor(), Offset: cursorIn(r).Offset, Skipped: p.GetSkipped(), Error: p.GetError(),
	}
	if out.Error != "" {
		out.ErrorTime = new(time.UnixMilli(p.ErrorMs).UTC())
	}
	switch {
	case p.GetLost():
		out.State = inspection.ConsumerLost
	case p.GetFailing():
		out.State = inspection.ConsumerFailing
	case host == 0 || r.GetToken() == "" || r.GetSequence() == releasedSequence || out.Cursor == "":
		out.State = inspection.ConsumerWaiting
	}
	return out
}

// Reset moves a consumer's cursors, also while it runs. The consumer may handle two more pages from the old place before it
// notices, or go on until its next commit with [CommitEvery], but that can't move the cursor. An idle partition notices within 15 seconds.
// A queue forgets its open records, and the dead ones from the new place on.
//
// After [ringactor.ErrUnknownOutcome] some of the cursors may have moved. After any other error none has.
func Reset(ctx context.Context, n ringactor.Node, name string, to Target) (*inspection.ConsumerReset, error) {
	if given := slices.DeleteFunc([]bool{to.Start, to.End, to.Time != nil, to.Offset != nil}, func(set bool) bool { return !set }); len(given) != 1 {
		return nil, fmt.Errorf("%w: want exactly one of start, end, time and offset", ringactor.ErrInvalid)
	}
	s, err := loadForReset(ctx, n, name)
	if err != nil {
		return nil, err
	}
	numbers, err := s.partitionsFor(to)
	if err != nil {
		return nil, err
	}
	logs, places, moves := topiclog.NewClient(n), make([]topiclog.Cursor, len(numbers)), make([]inspection.CursorMove, len(numbers))
	err = logcalls.ForEach(ctx, n, len(numbers), resetTimeout, func(ctx context.Context, i int) (err error) {
		places[i], err = logcalls.Locate(ctx, logs, s.topic, numbers[i], to)
		moves[i] = inspection.CursorMove{Partition: numbers[i], From: s.offsets[numbers[i]], To: places[i].Offset}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("no cursor was moved: %w", err)
	}
	if to.DryRun {
		return &inspection.ConsumerReset{Moves: moves, DryRun: true}, nil
	}
	err = s.move(ctx, places, moves)
	if err != nil {
		err = fmt.Errorf("%w: some cursors may have moved: %s", ringactor.ErrUnknownOutcome, err.Error())
	}
	destructive.LogCall(ctx, n.System(), destructive.Line{Operation: "consumer.Reset", Target: name}, err)
	if err != nil {
		return nil, err
	}
	return &inspection.ConsumerReset{Moves: moves}, nil
}

// resetting is what a reset needs of a consumer or a queue.
type resetting struct {
	topic, problem string
	offsets        []uint64 // by partition
	// move takes the partition of each move to its place, and notes where it really was.
	move func(ctx context.Context, places []topiclog.Cursor, moves []inspection.CursorMove) error
}

func loadForReset(ctx context.Context, n ringactor.Node, name string) (*resetting, error) {
	if isQueue(n, name) {
		q, err := loadQueue(ctx, n, name)
		if err != nil {
			return nil, err
		}
		return q.forReset(), nil
	}
	s, err := load(ctx, n, name)
	if err != nil {
		return nil, err
	}
	r := &resetting{topic: s.topic, problem: s.problem}
	for number := range s.partitions {
		r.offsets = append(r.offsets, cursorIn(s.records[keyOf(s.topic, number)]).Offset)
	}
	r.move = func(ctx context.Context, places []topiclog.Cursor, moves []inspection.CursorMove) error {
		return logcalls.ForEach(ctx, n, len(moves), resetTimeout, func(ctx context.Context, i int) error {
			before, err := request(ctx, n, s.cursors, keyOf(s.topic, moves[i].Partition), &cursorpb.Move{Cursor: places[i].String()})
			moves[i].From = cursorIn(before).Offset
			return err
		})
	}
	return r, nil
}

func (s *resetting) partitionsFor(to Target) ([]uint32, error) {
	partitions := uint32(len(s.offsets))
	numbers := slices.Compact(slices.Sorted(slices.Values(to.Partitions)))
	if len(numbers) == 0 {
		for number := range partitions {
			numbers = append(numbers, number)
		}
	}
	switch {
	case s.problem != "":
		return nil, fmt.Errorf("%w: the consumer has no cursors: %s", ringactor.ErrNotFound, s.problem)
	case slices.Max(numbers) >= partitions:
		return nil, fmt.Errorf("%w: topic %q has no partition %d", ringactor.ErrNotFound, s.topic, slices.Max(numbers))
	case to.Offset != nil && len(numbers) > 1:
		return nil, fmt.Errorf("%w: an offset belongs to one partition, so name that partition", ringactor.ErrInvalid)
	}
	return numbers, nil
}
