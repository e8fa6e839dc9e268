package admin_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/node/internal/api/enroll"
	"github.com/hupe1980/rivven-cluster/node/internal/health/events"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/ring"
)

// silence, as a reply of world.intercept, means that no answer is sent.
type silence struct{}

// world simulates the actors of one node with the real state machine of the metadata.
type world struct {
	system *actor.ActorSystem
	server *admin.Server
	cfg    admin.Config
	url    string
	http   *httptest.Server

	ca *certs.CA

	mu        sync.Mutex
	machine   consensus.Machine
	index     uint64
	sessions  uint64
	results   map[[2]uint64]proto.Message // by session and sequence
	applied   int
	intercept func(message any) any // nil: go on
	live      error
	ready     []client.Condition
	sick      error // of the metrics
}

func newWorld(t *testing.T, change ...func(*admin.Config)) *world {
	t.Helper()
	w := &world{
		machine: metadata.New(), results: map[[2]uint64]proto.Message{}, system: live.NewSystem(actors.WithLogger(zap.NewNop())).ActorSystem,
		ready: []client.Condition{{Name: "joined", OK: true}, {Name: "caught_up", OK: true}},
	}
	for id := uint64(1); id <= 3; id++ {
		w.setUp(t, &metadata.RegisterNode{Node: &metadata.Node{
			NodeId: id, Replica: id * 10, Name: fmt.Sprint("node", id), Address: fmt.Sprintf("node%d:9093", id),
			GossipAddress: fmt.Sprintf("node%d:7946", id), Weight: 1, Generation: 1, FeatureLevel: 1,
		}})
	}
	w.setUp(t, newTopic("demo", 2))
	level := zap.NewAtomicLevel()
	w.cfg = admin.Config{
		System: w.system,
		PIDs: admin.PIDs{
			Meta: w.spawn(t, actors.RaftName(actors.GroupMeta)), Swim: w.spawn(t, actors.NameSwim), Ring: w.spawn(t, actors.NameRing),
			Remote: w.spawn(t, actors.NameRemote),
		},
		Store: storeOf(t, w.spawn(t, actors.NameStore)),
		Self:  admin.Self{ID: 1, Name: "node1", Address: "node1:9093", GossipAddress: "node1:7946", ClusterID: func() string { return "c1" }},
		KeyOwner: func(key string) (*membership.Member, error) {
			if key == "unplaced" {
				return nil, ring.ErrEmptyRing
			}
			return &membership.Member{NodeId: 2, Name: "node2", Address: "node2:9093", GossipAddress: "node2:7946", State: membership.StateAlive}, nil
		},
		Program: admin.Program{LogLevel: &level, DataDir: t.TempDir()},
		History: events.NewHistory(live.New(w.system), actors.NoMetrics),
		Health: admin.Health{
			Live:  func() error { w.mu.Lock(); defer w.mu.Unlock(); return w.live },
			Ready: func() []client.Condition { w.mu.Lock(); defer w.mu.Unlock(); return w.ready },
			Local: func() admin.LocalState { return admin.LocalState{} },
		},
	}
	w.certify(t)
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(w)
	w.cfg.Gather = registry
	for _, c := range change {
		c(&w.cfg)
	}
	var err error
	if w.server, err = admin.New(w.cfg); err != nil {
		t.Fatal(err)
	}
	w.http = httptest.NewServer(w.server.Handler())
	t.Cleanup(w.http.Close)
	w.url = w.http.URL
	return w
}

// certify gives the node a certificate that it can replace.
func (w *world) certify(t *testing.T) {
	t.Helper()
	var err error
	if w.ca, err = certs.NewCA("rivven", time.Now(), time.Hour); err != nil {
		t.Fatal(err)
	}
	pair, err := w.ca.IssueNode(1, time.Now(), 0, "node1")
	if err != nil {
		t.Fatal(err)
	}
	w.cfg.Renewer = enroll.NewRenewer(certs.Static(w.ca.Pool(), pair), func(_, _ []byte) error { return nil })
}

// signedCertificate signs the node's request, and returns the body that installs the certificate.
func (w *world) signedCertificate(t *testing.T) string {
	t.Helper()
	requested, err := w.client(t).Certificates().Request(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	der, err := enroll.Sign(w.ca, w.ca.Pool(), requested, time.Now(), 0)
	if err != nil {
		t.Fatal(err)
	}
	body, err := json.Marshal(client.NewCertificate{Certificate: der})
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// storeOf returns a store with one group in its initial state.
func storeOf(t *testing.T, writer *actor.PID) raftactor.NodeStorage {
	t.Helper()
	store := logstore.NewMemory(logstore.Identity{NodeID: 1, DirectoryID: actors.ID{1}, Generation: 1})
	id := store.Identity()
	id.ClusterID = "c1"
	first := members.InitialWrite(actors.GroupMeta, []raftactor.Peer{{NodeID: 1, Replica: 10, Address: "node1:9093"}})
	if err := store.SetIdentity(id, []logstore.GroupWrite{first}); err != nil {
		t.Fatal(err)
	}
	return raftactor.NodeStorage{Writer: writer, Reader: store, Files: snapshots.NewMemory()}
}

func serve(t *testing.T, h http.Handler) string {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}

// newKind returns the command for a kind with two partitions.
func newKind(name string) *metadata.CreateKind {
	replicas := &metadata.KindReplicas{Replicas: []*metadata.KindReplica{{NodeId: 1, Replica: 10}, {NodeId: 2, Replica: 20}, {NodeId: 3, Replica: 30}}}
	return &metadata.CreateKind{Name: name, Type: metadata.KindDurable, ReplicationFactor: 3, Partitions: []*metadata.KindReplicas{replicas, replicas}}
}

func newTopic(name string, partitions uint32) *metadata.CreateTopic {
	c := &metadata.CreateTopic{Name: name, Id: []byte("0123456789abcdef"), ReplicationFactor: 3, MinIsr: 1}
	for p := range partitions {
		c.Assignments = append(c.Assignments, &metadata.Assignment{Partition: p, Replicas: []uint64{1, 2, 3}, Leader: uint64(p%3) + 1})
	}
	return c
}

func (w *world) spawn(t *testing.T, name string) *actor.PID {
	t.Helper()
	pid, err := w.system.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		if ctx.Sender() == nil {
			return
		}
		if reply := w.receive(ctx.Message()); reply != (silence{}) {
			ctx.Respond(reply)
		}
	}), name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.system.Root.Stop(pid) })
	return pid
}

func (w *world) receive(message any) any {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.intercept != nil {
		if reply := w.intercept(message); reply != nil {
			return reply
		}
	}
	return w.answer(message)
}

func (w *world) answer(message any) any {
	switch m := message.(type) {
	case *consensus.OpenSession:
		w.sessions++
		return &consensus.Session{Id: w.sessions}
	case *consensus.Propose:
		command, err := consensus.Unpack(m.GetCommand())
		if err != nil {
			return consensus.NewFailed(consensus.CodeInvalid, err.Error(), nil)
		}
		return w.apply(m.GetId(), command)
	case *consensus.Query:
		request, err := consensus.Unpack(m.GetRequest())
		if err != nil {
			return consensus.NewFailed(consensus.CodeInvalid, err.Error(), nil)
		}
		result, err := w.machine.Query(request)
		if err != nil {
			return consensus.FailedFrom(err)
		}
		return &consensus.Answer{Index: w.index, Result: consensus.Pack(result)}
	case *consensus.ReadIndex:
		return &consensus.ReadIndexed{Index: w.index}
	case *consensus.TakeSnapshot:
		return &consensus.SnapshotTaken{Index: w.index}
	case *consensus.GetStatus:
		voters := []*consensus.Peer{{NodeId: 1, Replica: 10}, {NodeId: 2, Replica: 20, Address: "node2:9093"}}
		return &consensus.Status{Self: voters[0], Role: consensus.RoleFollower, Term: 7, Leader: voters[1], Applied: w.index, Voters: voters}
	case *consensus.TransferLeadership:
		return &consensus.LeadershipTransferred{Leader: &consensus.Peer{NodeId: max(m.GetToReplica()/10, 1), Replica: m.GetToReplica()}, Term: 8}
	case *consensus.ChangeMembership:
		changed := &consensus.MembershipChanged{Index: w.index, Voters: []*consensus.Peer{{NodeId: 2, Replica: 20}, {NodeId: 1, Replica: 10}}}
		if c := m.GetChanges()[0]; c.GetKind() == consensus.ChangeDemote {
			changed = &consensus.MembershipChanged{Index: w.index, Voters: []*consensus.Peer{{NodeId: 2, Replica: 20}}, Learners: []*consensus.Peer{c.GetPeer()}}
		}
		return changed
	case *logstore.GetStoreStatus:
		return &logstore.StoreStatus{Size: logstore.Size{File: 4096, Live: 100}, Batches: 3, Median: time.Millisecond, P99: 2 * time.Millisecond, Worst: 3 * time.Millisecond}
	case *remote.GetStatus:
		connected := remote.PeerStatus{
			Address: "node2:9093", Info: &actors.PeerInfo{NodeID: 2, Name: "node2", Generation: 5}, State: remote.PeerConnected,
			RTT: 90 * time.Microsecond, PacketsSent: 10, PacketsLost: 1, Reconnects: 1, WatchesOut: 2, WatchesIn: 3,
		}
		connected.Classes[actors.Append] = remote.ClassStatus{SentMessages: 4, SentBytes: 400, QueuedBytesMax: 64 << 20, Dropped: map[string]uint64{"unreachable": 7}}
		return &remote.Status{Accepted: 2, HalfOpen: 1, Peers: []remote.PeerStatus{
			connected, {Address: "node3:9093", State: remote.PeerDown, Failures: 4, LastError: "timeout"},
		}}
	case *membership.GetMembers:
		return &membership.Members{Self: 1, Members: []*membership.Member{
			{NodeId: 3, Name: "node3", Address: "node3:9093", GossipAddress: "node3:7946", State: membership.StateDead, Generation: 5},
			{NodeId: 1, Name: "node1", Address: "node1:9093", GossipAddress: "node1:7946", State: membership.StateAlive, Generation: 5, Tags: map[string]string{"zone": "a"}},
			{NodeId: 2, Name: "node2", Address: "node2:9093", GossipAddress: "node2:7946", State: membership.StateSuspect, Generation: 5, RttUs: 90},
		}}
	case *partition.CreateTopic:
		command := newTopic(m.GetName(), m.GetPartitions())
		command.Id = fmt.Appendf(nil, "%016d", w.index) // another request's topic is another one
		reply := w.apply(nil, command)
		if failed, ok := reply.(*consensus.Failed); ok {
			return &partition.Failed{Code: partition.CodeAlreadyExists, Message: failed.GetMessage()}
		}
		return &partition.TopicCreated{Topic: &partition.Topic{Name: m.GetName(), Id: []byte{1}, ReplicationFactor: 3,
			Partitions: []*partition.Partition{{Leader: 1, LeaderEpoch: 1, Replicas: []uint64{1, 2, 3}, Isr: []uint64{1, 2, 3}}}}}
	case *partition.GetPlan:
		if slices.Contains(m.GetDrain(), 9) {
			return &partition.Failed{Code: partition.CodeNotFound, Message: "node 9 is not registered"}
		}
		return &partition.Plan{Moves: []*partition.ReplicaMove{{Name: "cart", Partition: 1, Before: []uint64{1, 2, 3}, After: []uint64{1, 2, 4}, Reason: "node drains"}}}
	case *partition.DeleteTopic:
		if failed, ok := w.apply(nil, &metadata.DeleteTopic{Name: m.GetName()}).(*consensus.Failed); ok {
			return &partition.Failed{Code: partition.CodeNotFound, Message: failed.GetMessage()}
		}
		return &partition.TopicDeleted{Name: m.GetName()}
	}
	return w.answerTopicClient(message)
}

// apply runs a command, and runs it only once if it has an id.
func (w *world) apply(id *consensus.ProposalID, command proto.Message) proto.Message {
	key := [2]uint64{id.GetSession(), id.GetSequence()}
	if stored, ok := w.results[key]; ok && id != nil {
		return stored
	}
	w.index++
	w.applied++
	var reply proto.Message
	if result, err := w.machine.Apply(consensus.Entry{Index: w.index, Command: command}); err != nil {
		reply = consensus.FailedFrom(err)
	} else {
		reply = &consensus.Proposed{Index: w.index, Result: consensus.Pack(result)}
	}
	w.results[key] = reply
	return reply
}

func (w *world) setUp(t *testing.T, command proto.Message) {
	t.Helper()
	if failed, ok := w.apply(nil, command).(*consensus.Failed); ok {
		t.Fatal(failed)
	}
}

// on changes how the actors answer from now on.
func (w *world) on(intercept func(message any) any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.intercept = intercept
}

func (w *world) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.applied
}

// withTokens sets the lines of a token file.
func withTokens(t *testing.T, lines string) func(*admin.Config) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(file, []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	tokens, err := access.OpenTokens(file, zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	return func(c *admin.Config) { c.Tokens = tokens }
}

func (w *world) client(t *testing.T) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{Addresses: []string{w.url}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// request sends one raw request to the server.
type request struct {
	method, path, body string
	header             map[string]string
	host               string
}

func (r request) do(t *testing.T, base string) (*http.Response, string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, r.method, base+r.path, strings.NewReader(r.body))
	if err != nil {
		t.Fatal(err)
	}
	if r.body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	for k, v := range r.header {
		req.Header.Set(k, v)
	}
	req.Host = r.host
	res, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return res, string(b)
}

var upMetric = prometheus.NewDesc("rivven_test_up", "Whether the test runs.", nil, nil)

// Describe implements prometheus.Collector.
func (w *world) Describe(ch chan<- *prometheus.Desc) { ch <- upMetric }

// Collect returns an error if the test asks for one.
func (w *world) Collect(ch chan<- prometheus.Metric) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.sick != nil {
		ch <- prometheus.NewInvalidMetric(upMetric, w.sick)
		return
	}
	ch <- prometheus.MustNewConstMetric(upMetric, prometheus.GaugeValue, 1)
}
