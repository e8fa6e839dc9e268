package topic_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

type answer = nodeview.TopicsAnswer[metadata.State]

var errEndOfHistory = errors.New("the history has ended")

// clientOf returns a client whose partition manager answers each message with next.
func clientOf(t testing.TB, next func(message any) *answer) *topic.Client {
	system := live.NewSystem(actors.WithLogger(zap.NewNop()))
	manager, err := system.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		if ctx.Sender() == nil {
			return
		}
		a := *next(ctx.Message())
		if read, ok := ctx.Message().(*nodeview.ReadTopics); ok {
			a.Result, a.Err = a.State.Query(read.Query)
		}
		ctx.Respond(&a)
	}), actors.NameRing)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { system.Root.Stop(manager) })
	return topic.NewClient(system.ActorSystem)
}

// replaying returns a client that gets the answers one by one.
func replaying(t testing.TB, answers []*answer) *topic.Client {
	return clientOf(t, func(any) (a *answer) {
		if len(answers) == 0 {
			return &answer{Err: errEndOfHistory}
		}
		a, answers = answers[0], answers[1:]
		return a
	})
}

// history applies random commands to the metadata, many of which it refuses.
type history struct {
	*rand.Rand
	state metadata.State
	index uint64
}

const historyNodes = 5

func newHistory(seed uint64) *history {
	h := &history{Rand: rand.New(rand.NewPCG(seed, 0))}
	for id := range uint64(historyNodes) {
		h.apply(h.register(id+1, "t*"))
	}
	return h
}

func (h *history) apply(command proto.Message) {
	h.index++
	if next, _, err := h.state.Apply(h.index, command); err == nil {
		h.state = next
	}
}

func (h *history) node() uint64 { return 1 + h.Uint64N(historyNodes) }

func (h *history) register(id uint64, patterns ...string) proto.Message {
	return &metadata.RegisterNode{Node: &metadata.Node{
		NodeId: id, Replica: id, Address: fmt.Sprintf("n%d:%d", id, 1+h.IntN(2)), Weight: 1, Generation: h.state.Node(id).GetGeneration() + 1,
		FeatureLevel: metadata.FeatureLevel, TopicPatterns: patterns,
	}}
}

func (h *history) assign(first, count uint32) (out []*metadata.Assignment) {
	for i := range count {
		n := h.node()
		out = append(out, &metadata.Assignment{Partition: first + i, Leader: n, Replicas: []uint64{n, n%historyNodes + 1, (n+1)%historyNodes + 1}})
	}
	return out
}

func (h *history) create(name, cluster string, partitions uint32) *metadata.CreateTopic {
	return &metadata.CreateTopic{Name: name, Id: fmt.Appendf(nil, "%016d", h.index), ReplicationFactor: 3, MinIsr: 2, Cluster: cluster, Assignments: h.assign(0, partitions)}
}

func (h *history) command() proto.Message {
	name, id := []string{"t1x", "t2x", "plainx", "tunwatched"}[h.IntN(4)], h.node()
	t, generation := h.state.Topic(name), h.state.Node(id).GetGeneration()
	switch dice := h.IntN(100); {
	case dice < 3:
		return h.register(id, []string{"t*", "t*", "t1*"}[h.IntN(3)])
	case dice < 8:
		states := []metadata.NodeState{metadata.NodeAlive, metadata.NodeAlive, metadata.NodeAlive, metadata.NodeDead}
		return &metadata.UpdateNode{NodeId: id, Generation: generation, State: &states[h.IntN(4)], Address: new(fmt.Sprintf("n%d:%d", id, 1+h.IntN(2)))}
	case dice < 9:
		return &metadata.DeregisterNode{NodeId: id, Generation: generation}
	case dice < 10:
		return &metadata.DeleteTopic{Name: name}
	case dice < 11:
		return &metadata.AddPartitions{Name: name, Assignments: h.assign(t.GetPartitions(), 1)}
	case t == nil:
		return h.create(name, []string{"c", "c", "", "restored"}[h.IntN(4)], 1+h.Uint32N(3))
	case dice < 12:
		return &metadata.UpdateTopicConfig{Name: name, SetSettings: []*metadata.TopicSetting{{Key: "k", Value: fmt.Sprint(h.IntN(2))}}}
	case dice < 14:
		return &metadata.UpdateTopicConfig{Name: name, MinIsr: new(1 + h.Uint32N(3)), UncleanElection: new(h.IntN(2) == 0)}
	case dice < 17:
		return &metadata.RecoverTopics{Cluster: "c", Floor: h.index, Topics: []string{name}}
	case dice < 18:
		return &metadata.RankCopies{Topics: []string{name}}
	}
	return h.changePartition(t, h.state.Partition(name, h.Uint32N(t.Partitions)), id)
}

func (h *history) changePartition(t *metadata.Topic, p *metadata.Partition, id uint64) proto.Message {
	r := &metadata.ReplicaReport{Topic: t.Name, TopicId: t.Id, Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, Sequence: h.index}
	switch dice := h.IntN(20); {
	case dice < 1:
		return &metadata.ElectLeader{Topic: t.Name, Partition: p.Partition, NodeId: id}
	case dice < 7:
		steps := []metadata.PartitionStep_Type{metadata.PartitionStep_ELECT, metadata.PartitionStep_ELECT, metadata.PartitionStep_FINISH_RECOVERY, metadata.PartitionStep_SEARCH}
		return &metadata.SteerPartitions{NowMs: 1, Steps: []*metadata.PartitionStep{
			{Type: steps[h.IntN(4)], Topic: t.Name, TopicId: t.Id, Partition: p.Partition, PartitionEpoch: p.PartitionEpoch, NodeId: p.Replicas[h.IntN(len(p.Replicas))]},
		}}
	case dice < 9:
		r.Type, id = metadata.ReplicaReport_IN_SYNC, p.Leader
		for _, c := range p.Copies {
			r.Copies = append(r.Copies, &metadata.CopyID{NodeId: c.NodeId, Id: c.Id})
		}
	case p.Recovery != nil && (p.Recovery.Adopted || !slices.Contains(p.Replicas, id)):
		r.Type, r.StoredPartitions = metadata.ReplicaReport_ABSENT, h.Uint32N(40)/39
	default:
		r.Type, r.Id, r.End = metadata.ReplicaReport_OPENED, id, &metadata.LogEnd{Epoch: 1, Offset: 1 + h.Uint64N(3)}
	}
	return &metadata.ReportReplicas{NodeId: id, Generation: h.state.Node(id).GetGeneration(), Reports: []*metadata.ReplicaReport{r}}
}

// answers returns what a watcher gets if it skips some states. Now and then the state is loaded again.
func (h *history) answers(t *testing.T, count int) (out []*answer) {
	for range count {
		for range []int{1, 1, 1, 3, 30}[h.IntN(5)] {
			h.apply(h.command())
		}
		if h.IntN(50) == 0 {
			result, _ := h.state.Query(&metadata.GetExport{})
			export, _ := proto.Clone(result).(*metadata.Export)
			var err error
			if h.state, err = metadata.StateFrom(export); err != nil {
				t.Fatal(err)
			}
		}
		out = append(out, &answer{State: new(h.state), Cluster: "c", MayBeStale: h.IntN(30) == 0})
	}
	return out
}

// inFull describes the topics that match "*x" in each answer, and leaves out repetitions.
func inFull(t *testing.T, answers []*answer) (lists [][]topic.Description) {
	c := replaying(t, answers)
	for range answers {
		all, _, err := c.List(t.Context(), topic.Page{})
		if err != nil {
			t.Fatal(err)
		}
		var matching []topic.Description
		for _, d := range all {
			if d.Name != "tunwatched" {
				matching = append(matching, d)
			}
		}
		lists = append(lists, matching)
	}
	return slices.CompactFunc(lists, func(a, b []topic.Description) bool { return reflect.DeepEqual(a, b) })
}

// difference compares two whole lists.
func difference(before, after []topic.Description) (deltas []topic.Delta) {
	find := func(list []topic.Description, d topic.Description) (found topic.Description) {
		if i := slices.IndexFunc(list, func(other topic.Description) bool { return other.ID == d.ID }); i >= 0 {
			found = list[i]
		}
		return found
	}
	for _, d := range before {
		if d.Partitions = nil; find(after, d).ID == "" {
			deltas = append(deltas, topic.Delta{Topic: d, Deleted: true})
		}
	}
	for _, d := range after {
		old, delta := find(before, d), topic.Delta{Topic: d}
		for i, p := range d.Partitions {
			if i >= len(old.Partitions) || !reflect.DeepEqual(p, old.Partitions[i]) {
				delta.Partitions = append(delta.Partitions, p)
			}
		}
		if delta.Topic.Partitions = nil; !reflect.DeepEqual(d, old) {
			deltas = append(deltas, delta)
		}
	}
	return deltas
}

func TestWatchesAgreeWithFullDescriptions(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(40) {
		answers := newHistory(seed).answers(t, 150)
		want := inFull(t, answers)
		var lists [][]topic.Description // compared at the end, because a later change must not alter them
		for topics, err := range replaying(t, answers).Watch(t.Context(), "*x") {
			if err == nil {
				lists = append(lists, topics)
			}
		}
		var deltas [][]topic.Delta
		for list, err := range replaying(t, answers).WatchDeltas(t.Context(), "*x") {
			if err == nil {
				deltas = append(deltas, list)
			}
		}
		var before []topic.Description
		for i, topics := range want {
			if i >= len(lists) || i >= len(deltas) {
				break
			}
			if !reflect.DeepEqual(lists[i], topics) {
				t.Fatalf("seed %d: list %d is\n%+v, want\n%+v", seed, i, lists[i], topics)
			}
			if changes := difference(before, topics); !reflect.DeepEqual(deltas[i], changes) {
				t.Fatalf("seed %d: the deltas %d are\n%+v, want\n%+v", seed, i, deltas[i], changes)
			}
			before = topics
			noteCases(seen, deltas[i])
		}
		if len(lists) != len(want) || len(deltas) != len(want) {
			t.Fatalf("seed %d: %d lists and %d lists of deltas, want %d", seed, len(lists), len(deltas), len(want))
		}
	}
	want := []string{"below_minimum", "best copy", "deleted", "offline", "online", "recovering", "starting", "unanswered", "under_replicated", "unknown id"}
	if maps.DeleteFunc(seen, func(_ string, occurs bool) bool { return !occurs }); !slices.Equal(slices.Sorted(maps.Keys(seen)), want) {
		t.Errorf("the histories reach %v, want %v", seen, want)
	}
}

func noteCases(seen map[string]bool, deltas []topic.Delta) {
	note := func(name string, occurs bool) { seen[name] = seen[name] || occurs }
	for _, d := range deltas {
		note("deleted", d.Deleted)
		note("unknown id", d.Topic.UnknownID)
		for _, p := range d.Partitions {
			note(string(p.State), true)
			note("best copy", p.BestCopy != 0)
			note("unanswered", len(p.Unanswered) > 0)
		}
	}
}

// flipping returns a client for a topic "t" whose partition 7 changes with each request.
func flipping(t testing.TB, partitions uint32) *topic.Client {
	h := newHistory(1)
	create := h.create("t", "c", 1000)
	create.Partitions = partitions
	h.apply(create)
	for first := uint32(1000); first < partitions; first += 1000 {
		h.apply(&metadata.AddPartitions{Name: "t", Assignments: h.assign(first, 1000)})
	}
	before, id := h.state, h.state.Partition("t", 7).Replicas[0]
	h.apply(&metadata.ReportReplicas{NodeId: id, Generation: 1, Reports: []*metadata.ReplicaReport{{Type: metadata.ReplicaReport_FAILING, Topic: "t", Partition: 7}}})
	if len(h.state.Partition("t", 7).Failing) == 0 {
		t.Fatal("the partition has not changed")
	}
	now, next := &answer{State: &h.state, Cluster: "c"}, &answer{State: &before, Cluster: "c"}
	return clientOf(t, func(any) *answer {
		now, next = next, now
		return now
	})
}

func TestWatchSharesWhatHasNotChanged(t *testing.T) {
	var first []topic.Description
	for topics, err := range flipping(t, 1000).Watch(t.Context(), "t") {
		if err != nil {
			t.Fatal(err)
		}
		if first == nil {
			first = topics
			continue
		}
		for i, p := range topics[0].Partitions {
			if shared := &p.Replicas[0] == &first[0].Partitions[i].Replicas[0]; shared != (i != 7) {
				t.Fatalf("partition %d is shared: %t", i, shared)
			}
		}
		break
	}
}

func TestLocateFallsBackOnlyForWhatTheNodeLacks(t *testing.T) {
	h := newHistory(1)
	h.apply(h.create("t", "c", 1))
	own := h.state
	h.apply(&metadata.AddPartitions{Name: "t", Assignments: h.assign(1, 1)})
	queries := make(chan struct{}, 10)
	c := clientOf(t, func(message any) *answer {
		if _, ok := message.(*nodeview.ReadTopics); ok {
			queries <- struct{}{}
			return &answer{State: &h.state, Cluster: "c"}
		}
		return &answer{State: &own, Cluster: "c"}
	})
	d, err := c.Describe(t.Context(), "t")
	if err != nil {
		t.Fatal(err)
	}
	<-queries
	for i, want := range d.Partitions {
		for _, key := range []topic.Key{want.Key, {Topic: "t", Partition: want.Key.Partition}} {
			if got, err := c.Locate(t.Context(), key); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%+v is %+v with error %v, want %+v", key, got, err, want)
			}
		}
		if len(queries) != 2*i {
			t.Errorf("%d queries after partition %d", len(queries), i)
		}
	}
	for key, want := range map[topic.Key]error{{Topic: "t", Partition: 2}: partition.ErrNotFound, {Topic: "t", TopicID: "00"}: partition.ErrNotFound, {}: partition.ErrInvalid} {
		if _, err := c.Locate(t.Context(), key); !errors.Is(err, want) {
			t.Errorf("%+v: got error %v, want %v", key, err, want)
		}
	}
}

// BenchmarkWatch measures the change of one partition in a topic, and a lookup.
func BenchmarkWatch(b *testing.B) {
	for _, partitions := range []uint32{1000, 100_000} {
		c := flipping(b, partitions)
		b.Run(fmt.Sprint("Watch/", partitions), func(b *testing.B) {
			b.ReportAllocs()
			for _, err := range c.Watch(b.Context(), "t") {
				if err != nil || !b.Loop() {
					break
				}
			}
		})
		b.Run(fmt.Sprint("WatchDeltas/", partitions), func(b *testing.B) {
			b.ReportAllocs()
			for _, err := range c.WatchDeltas(b.Context(), "t") {
				if err != nil || !b.Loop() {
					break
				}
			}
		})
		b.Run(fmt.Sprint("Locate/", partitions), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := c.Locate(b.Context(), topic.Key{Topic: "t", Partition: 7}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
