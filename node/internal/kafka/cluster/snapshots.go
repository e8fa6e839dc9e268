package cluster

import (
	"context"
	"errors"
	"iter"
	"math"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// A client must see what it has just changed through another node. So a request reads this node's copy of the metadata
// only after a check has shown that the copy has all that the majority had committed. One check runs at a time, and
// serves all requests that came before it began:
//
//	0 ms  A comes, and check 1 begins.
//	1 ms  B and C come. Check 1 may be too old for them, so they wait for check 2.
//	2 ms  Check 1 ends, and A is answered. Check 2 begins.
//
// However many clients ask, the metadata's replica has at most one small question from them.

const (
	// checkTimeout limits one check, and checkPause follows one that has failed.
	checkTimeout, checkPause = 5 * time.Second, 50 * time.Millisecond
	// outOfTouchWait is how long a request waits for a check if the node hasn't heard from the majority for seconds.
	outOfTouchWait = 500 * time.Millisecond
	// inTouchWait applies otherwise. The majority is then only slow, so an old copy would be a wrong answer.
	inTouchWait = 10 * time.Second
)

var errNoMajority = errors.New("the metadata's majority hasn't answered this node: try again")

type metadataCopy = nodeview.TopicsAnswer[metadata.State]

// A Snapshot is this node's copy of the metadata at one moment. It never changes.
type Snapshot struct {
	copy *metadataCopy
	// IsStale means that the node is out of touch with the majority, so the copy may lack the latest changes.
	IsStale bool
}

// Log returns a topic that stores events. Only the majority can say that there is none, so a stale snapshot answers
// LEADER_NOT_AVAILABLE instead.
func (s Snapshot) Log(name string) (*metadata.Topic, error) {
	if err := CheckName(name); err != nil {
		return nil, err
	}
	switch t := s.copy.State.Topic(name); {
	case t.GetTracked():
		return t, nil
	case s.IsStale:
		return nil, kerr.LeaderNotAvailable
	}
	return nil, ErrNoTopic
}

// HasTopic also counts the topics that store no events.
func (s Snapshot) HasTopic(name string) bool { return s.copy.State.Topic(name) != nil }

// HasSameTopics takes no time. It is true only if no topic, partition or node has changed between two snapshots.
func (s Snapshot) HasSameTopics(other Snapshot) bool {
	return s.copy.State.SameTopics(*other.copy.State)
}

// Logs iterates over the topics that store events and that a client may see, in the order of their names.
func (s Snapshot) Logs(c Viewer) iter.Seq[*metadata.Topic] {
	return func(yield func(*metadata.Topic) bool) {
		for t := range s.copy.State.Topics() {
			if t.Tracked && c.MayDescribeTopic(t.Name) && !yield(t) {
				return
			}
		}
	}
}

// Outline describes a topic without its partitions.
func (s Snapshot) Outline(t *metadata.Topic) topic.Description {
	return topic.DescribeIn(s.copy, t, false)
}

// Describe takes [PartitionCost] for each partition.
func (s Snapshot) Describe(t *metadata.Topic) topic.Description {
	return topic.DescribeIn(s.copy, t, true)
}

// Partitions iterates over the records of a topic's partitions, which the caller must not change.
func (s Snapshot) Partitions(t *metadata.Topic) iter.Seq[*metadata.Partition] {
	all := s.copy.State.PartitionsOf(t.Name)
	if s.Outline(t).RestoreEpoch != math.MaxUint64 {
		return all
	}
	// The records are from before a restore, and their leaders and in-sync sets no longer count.
	return func(yield func(*metadata.Partition) bool) {
		for p := range all {
			if !yield(&metadata.Partition{Topic: p.Topic, Partition: p.Partition, Replicas: p.Replicas}) {
				return
			}
		}
	}
}

// CheckName returns INVALID_TOPIC_EXCEPTION unless a topic can have the name.
func CheckName(name string) error {
	if err := metadata.ValidTopicName(name); err != nil {
		return errcode.Refuse(kerr.InvalidTopicException, "%v", err)
	}
	return nil
}

// Snapshots lets the requests of a node share their checks.
type Snapshots struct {
	// confirm returns a copy that has all that was committed before the call.
	confirm func() (*metadataCopy, error)
	view    func() *View

	mu sync.Mutex
	// next is the check that hasn't begun yet, or nil if no request needs one.
	next      *check
	isRunning bool
}

// A check has its result once done is closed. That is nil if the check has failed.
type check struct {
	done   chan struct{}
	result *metadataCopy
}

// NewSnapshots asks the node's partition manager, until ctx ends. It calls systemOf only for a check.
func NewSnapshots(ctx context.Context, systemOf func() *actor.ActorSystem, brokers *Brokers) *Snapshots {
	confirm := func() (*metadataCopy, error) {
		system, request := systemOf(), &nodeview.ConfirmTopics{Timeout: checkTimeout}
		res, err := live.AskWithin(ctx, system, system.NewLocalPID(actors.NameRing), request, checkTimeout)
		if answer, ok := res.(*metadataCopy); ok {
			return answer, answer.Err
		}
		return nil, errors.Join(errNoMajority, err)
	}
	return &Snapshots{confirm: confirm, view: brokers.Current}
}

// Latest returns a snapshot with all that was committed before the call. If the node is out of touch with the majority,
// it returns a stale one, because logs go on working without the metadata.
func (ss *Snapshots) Latest(ctx context.Context) (Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, inTouchWait)
	defer cancel()
	doubts := time.NewTicker(outOfTouchWait)
	defer doubts.Stop()
	for c := ss.join(); ; {
		select {
		case <-c.done:
			if c.result != nil {
				return Snapshot{copy: c.result}, nil
			}
			c = ss.join()
		case <-doubts.C:
			if known := ss.view().copy; known != nil && known.MayBeStale {
				return Snapshot{copy: known, IsStale: true}, nil
			}
		case <-ctx.Done():
			return Snapshot{}, errNoMajority
		}
	}
}

// Confirmed is like Latest, but fails instead of returning a stale snapshot.
func (ss *Snapshots) Confirmed(ctx context.Context) (Snapshot, error) {
	s, err := ss.Latest(ctx)
	if s.IsStale {
		return Snapshot{}, errNoMajority
	}
	return s, err
}

// join returns a check that begins after the call.
func (ss *Snapshots) join() *check {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if ss.next == nil {
		ss.next = &check{done: make(chan struct{})}
	}
	if !ss.isRunning {
		ss.isRunning = true
		go ss.run()
	}
	return ss.next
}

func (ss *Snapshots) run() {
	for c := ss.begin(); c != nil; c = ss.begin() {
		if result, err := ss.confirm(); err == nil {
			c.result = result
		} else {
			time.Sleep(checkPause)
		}
		close(c.done)
	}
}

// begin returns nil if no request waits for a check. Later requests can't join the check that it returns.
func (ss *Snapshots) begin() *check {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	c := ss.next
	ss.next = nil
	ss.isRunning = c != nil
	return c
}
