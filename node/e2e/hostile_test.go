//go:build long

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	forgedPerType = 48   // messages of each type to each actor that accepts it
	forgedAnswers = 4096 // to each of the two kinds of processes that wait for an answer
	existingKey   = "greeting"
)

// intruder is a node in the test's process with a valid certificate and a real remote. It sends arbitrary messages.
type intruder struct {
	system  *actor.ActorSystem
	remote  *remote.Remote
	inbox   *actor.PID
	mu      sync.Mutex
	answers map[string]int // by type: what came back, but for dead letters
}

// intrude starts an intruder with the certificate in a data directory.
func (c *cluster) intrude(id remote.Identity, dataDir, address string) *intruder {
	c.t.Helper()
	tls := filepath.Join(dataDir, "tls")
	i := &intruder{system: live.NewSystem().ActorSystem, answers: make(map[string]int)}
	i.remote = remote.NewRemote(i.system, remote.Configure("127.0.0.1", portOf(c.t, address), remote.WithTrustDomain("rivven"), remote.WithIdentity(id),
		remote.WithTLS(certs.FromFiles(filepath.Join(tls, "ca.pem"), filepath.Join(tls, "node.pem"), filepath.Join(tls, "node.key")))))
	if err := i.remote.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { i.remote.Shutdown(false) })
	i.inbox = i.system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if answer, ok := ctx.Message().(proto.Message); ok {
			if _, dead := answer.(*actor.DeadLetterResponse); !dead {
				i.mu.Lock()
				i.answers[string(answer.ProtoReflect().Descriptor().FullName())]++
				i.mu.Unlock()
			}
		}
	}))
	return i
}

func portOf(t testing.TB, address string) int {
	t.Helper()
	var port int
	if _, err := fmt.Sscanf(address, "127.0.0.1:%d", &port); err != nil {
		t.Fatal(err)
	}
	return port
}

// send sends a request under the intruder's own name.
func (i *intruder) send(to *actor.PID, message proto.Message) {
	i.system.Root.RequestWithCustomSender(to, message, i.inbox)
}

// arrived returns once all messages sent to a node before have reached its actors.
func (c *cluster) arrived(i *intruder, address string) {
	c.t.Helper()
	c.until(address+" answers the intruder", 30*time.Second, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		_, err := live.Ask(ctx, i.system, actor.NewPID(address, actors.NameBootstrap), &joining.ConfirmMember{NodeId: 1})
		return err
	})
}

// clusterState is the state that an intruder must not change.
type clusterState struct {
	Members  map[uint64]string
	Replicas map[uint64]string // of the metadata group
	Topics   []client.TopicStatus
	Config   []client.ConfigEntry
}

// state returns the cluster's state according to one node, without the node that is left out.
func (c *cluster) state(m *member, without uint64) clusterState {
	c.t.Helper()
	s := clusterState{Members: make(map[uint64]string), Replicas: make(map[uint64]string)}
	cl := m.client()
	c.until("the cluster's state", 30*time.Second, func(ctx context.Context) error {
		members, err1 := cl.Members(ctx)
		status, err2 := cl.Status(ctx)
		group, err3 := cl.Group("meta").Status(ctx)
		config, err4 := cl.ListConfig(ctx, client.ListOptions{})
		if err := errors.Join(err1, err2, err3, err4); err != nil {
			return err
		}
		for _, n := range members.Members {
			if n.ID != without {
				s.Members[n.ID] = fmt.Sprintf("%s at %s, generation %d, %s", n.Name, n.Address, n.Generation, n.State)
			}
		}
		for _, r := range group.Replicas {
			s.Replicas[r.NodeID] = fmt.Sprintf("replica %s, voter %v, halted %q", r.Replica, r.Voter, r.Halted)
		}
		s.Topics, s.Config = status.Topics, config.Entries
		return nil
	})
	return s
}

// unchanged waits until a node reports the same state as before. Refuting a suspicion may take a moment.
func (c *cluster) unchanged(m *member, without uint64, before clusterState) {
	c.t.Helper()
	want, _ := json.Marshal(before)
	c.until(fmt.Sprintf("node %d sees the cluster as it was", m.id), 30*time.Second, func(context.Context) error {
		if got, _ := json.Marshal(c.state(m, without)); string(got) != string(want) {
			return fmt.Errorf("changed\nfrom %s\n  to %s", want, got)
		}
		return nil
	})
}

// replicaStatus returns the status of a member's replica of the metadata group from the admin API, because the replica answers only
// members.
func (c *cluster) replicaStatus(m *member) *consensus.Status {
	c.t.Helper()
	group, err := m.client().Group("meta").Status(context.Background())
	if err != nil {
		c.t.Fatal(err)
	}
	out := &consensus.Status{Term: group.Term}
	for _, r := range group.Replicas {
		out.Commit = max(out.Commit, r.Commit)
	}
	return out
}

// sendHostileMessages sends messages of every type that a node's actors accept from members, except the spared ones, and of types that they don't
// accept. Then it tries to stop the actors.
func (c *cluster) sendHostileMessages(i *intruder, targets []*member, spared map[string]bool) {
	c.t.Helper()
	f := &forger{rand: rand.New(rand.NewPCG(1, 2)), self: i.remote.Self(), status: c.replicaStatus(targets[0]), commands: []proto.Message{
		&metadata.SetConfig{Key: existingKey, Value: []byte("forged")}, &metadata.SetConfig{Key: "forged", Value: []byte("forged")},
		&metadata.DeleteTopic{Name: demoTopic}, &metadata.UpdateNode{NodeId: 1, State: metadata.NodeDead.Enum()},
	}}
	for _, m := range targets {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		info, err := i.remote.Resolve(ctx, m.address())
		cancel()
		if err != nil {
			c.t.Fatal(err)
		}
		f.victims = append(f.victims, info)
	}
	accepted := node.WireTypes()
	for _, target := range f.victims {
		f.target = target
		c.arrived(i, target.Address) // the connection stands, so that nothing is lost with an earlier one
		for _, name := range slices.Sorted(maps.Keys(accepted)) {
			ids := []string{name}
			if strings.HasSuffix(name, "/") {
				ids = []string{name + actors.GroupMeta, name + actors.GroupMeta + "/apply", name + actors.GroupMeta + "/autopilot"}
			}
			for _, id := range ids {
				pid := actor.NewPID(target.Address, id)
				for _, types := range accepted {
					for _, sample := range types {
						kind := sample.ProtoReflect().Type()
						if spared[string(kind.Descriptor().Name())] {
							continue
						}
						count := 2
						if slices.ContainsFunc(accepted[name], func(m proto.Message) bool { return m.ProtoReflect().Type() == kind }) {
							count = forgedPerType
						}
						for number := range count {
							i.send(pid, f.forge(kind, number))
						}
					}
				}
				i.system.Root.Send(pid, &actor.PoisonPill{})
				i.system.Root.Stop(pid)
			}
			c.arrived(i, target.Address)
		}
		i.answerOthersRequests(f)
		c.arrived(i, target.Address)
	}
}

// answerOthersRequests sends messages of every type of the project as answers to requests that the target sent to other nodes, or to none:
// to the first names that protoactor-go gives to the processes that wait for an answer.
func (i *intruder) answerOthersRequests(f *forger) {
	var types []protoreflect.MessageType
	protoregistry.GlobalTypes.RangeMessages(func(kind protoreflect.MessageType) bool {
		if strings.HasPrefix(string(kind.Descriptor().FullName()), "rivven.") {
			types = append(types, kind)
		}
		return true
	})
	for number := range forgedAnswers {
		id := i.system.ProcessRegistry.NextId()
		for _, waiting := range []string{"future", "ask"} {
			i.send(actor.NewPID(f.target.Address, waiting+id), f.forge(types[f.rand.IntN(len(types))], number))
		}
	}
}

// TestHostileMember sends every message that the actors of a node know, and answers to requests of others. A node with a valid certificate that was never admitted can
// neither read nor change anything. A member may change topics, keys and the replicas of a group, but can't impersonate other nodes,
// stop their actors, or act as leader of a group that it doesn't lead.
func TestHostileMember(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4)
	for _, m := range c.members {
		// Members must not be declared dead on a busy machine, and no partition may move.
		m.environment = []string{"RIVVEN_GOSSIP_SUSPECT_TIMEOUT_MS=600000", "RIVVEN_PARTITIONING_FAILOVER_GRACE_MS=600000", "RIVVEN_RAFT_TARGET_VOTERS=-1"}
	}
	c.startAll()
	c.createTopic()
	victims, last := c.members[:3], c.members[3]
	cl := c.clientOf(victims...)
	c.until("a key", 30*time.Second, func(ctx context.Context) error {
		_, err := cl.PutConfig(ctx, existingKey, []byte("hello"))
		return err
	})
	clusterID := c.status(victims[0]).ClusterID

	t.Run("stranger", func(t *testing.T) {
		c := c.within(t)
		dir := filepath.Join(c.dir, "stranger")
		c.certify(c.ca, 9, dir)
		before := c.state(victims[0], 0)
		i := c.intrude(remote.Identity{NodeID: 9, Name: "stranger", ClusterID: clusterID, DirectoryID: actors.ID{9}, Generation: 1}, dir, fmt.Sprintf("127.0.0.1:%d", freeport.Ports(t, 1)[0]))
		c.sendHostileMessages(i, victims, nil)
		for _, m := range victims {
			c.unchanged(m, 0, before)
		}
		i.mu.Lock()
		defer i.mu.Unlock()
		for kind := range i.answers {
			if !strings.HasPrefix(kind, "rivven.bootstrap.") {
				t.Errorf("a node that was never admitted was answered with %s", kind)
			}
		}
	})

	t.Run("member", func(t *testing.T) {
		c := c.within(t)
		before := c.state(victims[0], uint64(last.id))
		info := c.lookUp(last)
		last.kill()
		i := c.intrude(remote.Identity{NodeID: uint64(last.id), Name: info.Name, ClusterID: clusterID, DirectoryID: info.DirectoryID, Generation: info.Generation + 1, PreviousGeneration: info.Generation},
			last.dataDir(), last.address())
		c.sendHostileMessages(i, victims, entitled)
		for _, m := range victims {
			c.unchanged(m, uint64(last.id), before)
		}
	})
	if term := c.replicaStatus(victims[0]).GetTerm(); term >= forgedTerms {
		t.Errorf("term %d: a forged message raised it", term)
	}
}

// within returns the cluster for use in a subtest.
func (c *cluster) within(t *testing.T) *cluster {
	return &cluster{t: t, dir: c.dir, ca: c.ca, members: c.members}
}

// entitled are the requests with which a member may change the cluster.
var entitled = typeNames(&consensus.Propose{}, &consensus.OpenSession{}, &consensus.ChangeMembership{}, &consensus.TransferLeadership{},
	&consensus.TakeSnapshot{}, &partition.CreateTopic{}, &partition.DeleteTopic{})

func typeNames(messages ...proto.Message) map[string]bool {
	out := make(map[string]bool)
	for _, m := range messages {
		out[string(m.ProtoReflect().Descriptor().Name())] = true
	}
	return out
}

// lookUp asks which node is at a member's address, which every node with a certificate may do.
func (c *cluster) lookUp(m *member) *actors.PeerInfo {
	c.t.Helper()
	dir := filepath.Join(c.dir, "observer")
	c.certify(c.ca, 8, dir)
	i := c.intrude(remote.Identity{NodeID: 8, Name: "observer", DirectoryID: actors.ID{8}, Generation: 1}, dir, fmt.Sprintf("127.0.0.1:%d", freeport.Ports(c.t, 1)[0]))
	defer i.remote.Shutdown(false)
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	info, err := i.remote.Resolve(ctx, m.address())
	if err != nil {
		c.t.Fatal(err)
	}
	return info
}
