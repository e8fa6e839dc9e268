package topicelections

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

const (
	storyTopic = "orders"
	storyStart = time.Hour
)

// story is a cluster with one partition, whose nodes do only what a transcript tells them, except that a leader resigns
// when it is asked to. So a node that has died unnoticed is simply one that says nothing more.
type story struct {
	t        *testing.T
	state    metadata.State
	index    uint64
	planner  *Planner
	settings Settings
	now      time.Duration
	presence map[uint64]Presence
	diedAt   map[uint64]time.Duration
	links    Links
	rooms    map[uint64]*Room
	// rollCalls has the numbers of all roll calls so far.
	rollCalls []uint64
	// options has the NAME=VALUE of the present command.
	options map[string]string
	out     []string
}

// do carries out a command, whose arguments are numbers, mostly of nodes, and options. [story.doOn] has further commands.
func (s *story) do(verb string, args []string) {
	var nodes []uint64
	s.options = map[string]string{}
	for _, arg := range args {
		if node, err := strconv.ParseUint(arg, 10, 64); err == nil {
			nodes = append(nodes, node)
		} else {
			name, value, _ := strings.Cut(arg, "=")
			s.options[name] = cmp.Or(value, "yes")
		}
	}
	switch verb {
	case "create": // a new cluster, whose partition has these replicas
		s.create(nodes)
	case "begin": // the same, but the first replica already leads
		s.create(nodes)
		s.do("open", args)
		s.settle()
		s.out = nil
	case "wait":
		d, err := time.ParseDuration(args[0])
		s.must(err)
		s.wait(s.now + d)
	case "new-controller":
		s.planner = NewPlanner()
	case "restore":
		s.settings.ClusterID = "restored"
		s.apply(&metadata.RecoverTopics{Cluster: "restored", Floor: 1000, Topics: []string{storyTopic}})
	case "cut": // the links from the first node to the others
		s.links = Links{Unreachable: map[uint64][]uint64{nodes[0]: nodes[1:]}}
	case "in-sync":
		r := &metadata.ReplicaReport{Type: metadata.ReplicaReport_IN_SYNC}
		for _, node := range nodes {
			r.Copies = append(r.Copies, &metadata.CopyID{NodeId: node, Id: s.partition().CopyOn(node).GetId()})
		}
		s.report(s.partition().Leader, r)
	case "lagging":
		s.report(s.partition().Leader, &metadata.ReplicaReport{Type: metadata.ReplicaReport_TROUBLE, Lagging: nodes})
	case "factor":
		s.apply(&metadata.UpdateTopicConfig{Name: storyTopic, ReplicationFactor: new(uint32(nodes[0])), MinIsr: new(uint32(nodes[0]/2 + 1))})
	case "reassign":
		s.apply(&metadata.MovePartition{Topic: storyTopic, Replicas: nodes})
	case "cancel-move":
		s.apply(&metadata.CancelMove{Topic: storyTopic})
	case "accept-loss":
		s.apply(&metadata.ElectLeader{Topic: storyTopic, AcceptLoss: true})
	case "force": // a step of a controller that is wrong
		typ := metadata.PartitionStep_Type(metadata.PartitionStep_Type_value[strings.ToUpper(args[0])])
		s.apply(&metadata.SteerPartitions{Steps: []*metadata.PartitionStep{{Type: typ, Topic: storyTopic, PartitionEpoch: s.partition().PartitionEpoch}}})
	default:
		if len(nodes) == 0 {
			s.t.Fatalf("%s is no command, or needs nodes", verb)
		}
		for _, node := range nodes {
			s.doOn(node, verb)
		}
	}
}

func (s *story) doOn(node uint64, verb string) {
	generation, own := s.state.Node(node).GetGeneration(), s.partition().CopyOn(node)
	condition := &metadata.ReplicaReport{Type: metadata.ReplicaReport_CONDITION, Sequence: own.GetSequence(), Gaps: own.GetGaps(), Full: own.GetFull()}
	switch verb {
	case "start": // a new process
		s.presence[node] = Up
		s.apply(&metadata.RegisterNode{Node: &metadata.Node{
			NodeId: node, Replica: node, Generation: generation + 1, Address: fmt.Sprint("n:", node), Zone: cmp.Or(s.options["zone"], "a"), Weight: 1,
			State: metadata.NodeAlive, FeatureLevel: metadata.FeatureLevel, TopicPatterns: []string{"*"},
		}})
	case "stopping":
		s.presence[node] = Leaving
	case "dead": // as the controller now knows
		s.presence[node], s.diedAt[node] = Down, s.now
		s.apply(&metadata.UpdateNode{NodeId: node, Generation: generation, State: metadata.NodeDead.Enum()})
	case "disk": // a report of 1000 bytes, which lists the node's copy if it has a size
		var logs []LogSize
		if size := s.option("log", 0); size > 0 {
			logs = []LogSize{{Topic: storyTopic, Bytes: int64(size)}}
		}
		s.rooms[node] = &Room{Disks: []*Disk{NewDisk(int64(s.option("used", 0)), 1000, logs, 0)}}
	case "drain", "undrain":
		s.apply(&metadata.UpdateNode{NodeId: node, Generation: generation, Drain: new(verb == "drain")})
	case "prefer":
		s.apply(&metadata.ElectLeader{Topic: storyTopic, NodeId: node})
	case "open":
		end := &metadata.LogEnd{Epoch: s.option("epoch", min(1, s.option("end", 0))), Offset: s.option("end", 0)}
		s.report(node, &metadata.ReplicaReport{Type: metadata.ReplicaReport_OPENED, Sequence: s.index, Id: s.option("id", node), End: end})
	case "failing":
		if s.report(node, &metadata.ReplicaReport{Type: metadata.ReplicaReport_FAILING}); s.state.IsOpen(own) {
			s.report(node, &metadata.ReplicaReport{Type: metadata.ReplicaReport_CLOSED, Sequence: s.index})
		}
	case "full", "room":
		condition.Full = verb == "full"
		s.report(node, condition)
	case "gap":
		condition.Gaps = append(slices.Clip(condition.Gaps), &metadata.Gap{From: s.option("from", 0), To: s.option("to", 0)})
		s.report(node, condition)
	case "mended":
		condition.Gaps = nil
		s.report(node, condition)
	case "answer": // by default to the last roll call, and from the present actor
		condition.RollCall = s.rollCalls[s.option("call", uint64(len(s.rollCalls)))-1]
		if s.options["former-actor"] != "" {
			condition.Sequence--
		}
		s.report(node, condition)
	default:
		s.t.Fatalf("%s is no command", verb)
	}
}

func (s *story) create(replicas []uint64) {
	*s = story{
		t: s.t, options: s.options, planner: NewPlanner(), now: storyStart, presence: map[uint64]Presence{}, diedAt: map[uint64]time.Duration{},
		rooms: map[uint64]*Room{}, settings: Settings{ClusterID: "first", FailoverGrace: 30 * time.Second, ReplacementDelay: 5 * time.Minute},
	}
	factor := uint64(len(replicas))
	for node := range s.option("nodes", factor) {
		s.doOn(node+1, "start")
	}
	s.apply(&metadata.CreateTopic{
		Name: storyTopic, Id: []byte("0123456789abcdef"), ReplicationFactor: uint32(factor), MinIsr: uint32(factor/2 + 1), Cluster: "first",
		UncleanElection: s.options["unclean"] != "", Assignments: []*metadata.Assignment{{Replicas: replicas, Leader: replicas[0]}},
	})
	const firstWithConfirmedDrops = 8 // a story with a lower level replays the entries of an old release
	s.apply(&metadata.RankCopies{Topics: []string{storyTopic}, ConfirmDrops: s.option("level", featurelevel.Latest) >= firstWithConfirmedDrops})
}

func (s *story) must(err error) {
	if s.t.Helper(); err != nil {
		s.t.Fatalf("%v, after %q", err, s.out)
	}
}

func (s *story) option(name string, otherwise uint64) uint64 {
	value, err := strconv.ParseUint(cmp.Or(s.options[name], fmt.Sprint(otherwise)), 10, 64)
	s.must(err)
	return value
}

func (s *story) partition() *metadata.Partition { return s.state.Partition(storyTopic, 0) }

func (s *story) apply(command proto.Message) {
	s.index++
	next, result, err := s.state.Apply(s.index, command)
	s.must(err)
	if partly, _ := result.(*metadata.PartlyApplied); partly.GetRefused() > 0 {
		s.out = append(s.out, "refused: "+partly.Message)
	}
	s.state = next
}

func (s *story) report(node uint64, r *metadata.ReplicaReport) {
	r.Topic, r.LeaderEpoch, r.PartitionEpoch = storyTopic, s.partition().LeaderEpoch, s.partition().PartitionEpoch
	s.apply(&metadata.ReportReplicas{NodeId: node, Generation: s.state.Node(node).Generation, Reports: []*metadata.ReplicaReport{r}})
}

func (s *story) cluster() Cluster {
	c := Cluster{State: s.state, Presence: maps.Clone(s.presence), Links: s.links, Rooms: maps.Clone(s.rooms)}
	for n := range s.state.Nodes() {
		node := placement.Node{ID: n.NodeId, Zone: n.Zone, Weight: 1, Drain: n.Drain, Status: placement.Alive}
		if s.presence[n.NodeId] == Down && s.now >= s.diedAt[n.NodeId]+s.settings.ReplacementDelay {
			node.Status = placement.Lost
		}
		c.Nodes = append(c.Nodes, node)
	}
	return c
}

func (s *story) wait(until time.Duration) {
	for ; s.now < until; s.now += time.Second {
		s.settle()
	}
}

// settle lets the controller work until it waits for something.
func (s *story) settle() {
	for range 50 {
		steps := s.planner.Plan(s.cluster(), s.settings, s.now)
		for _, step := range steps {
			s.take(step)
		}
		if job := s.planner.Job(); job != nil {
			job.Run()
			s.must(s.planner.Finish(job))
		} else if len(steps) == 0 && s.planner.agenda.isEmpty() {
			s.must(s.planner.Verify())
			return
		}
	}
	s.t.Fatalf("the controller doesn't come to rest: %q", s.out)
}

func (s *story) take(step *metadata.PartitionStep) {
	s.out = append(s.out, fmt.Sprint(s.now-storyStart, " ", showStep(step)))
	s.apply(&metadata.SteerPartitions{Steps: []*metadata.PartitionStep{step}, NowMs: s.now.Milliseconds()})
	if step.Type == metadata.PartitionStep_CALL_ROLL {
		s.rollCalls = append(s.rollCalls, s.partition().Move.GetRollCall().GetNumber())
	}
	if step.Type == metadata.PartitionStep_HAND_OVER {
		s.report(s.partition().Leader, &metadata.ReplicaReport{Type: metadata.ReplicaReport_RESIGNED})
	}
}
