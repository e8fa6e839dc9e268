//go:build long

package e2e

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// appEnvironment makes the test's own program run a node of an app instead of the tests. Its value is the node's configuration file.
const appEnvironment = "RIVVEN_E2E_APP"

const sumPartitions = 8

// sums is the app: each key has a sum, a message adds to it and receives the new sum.
var sums = ringactor.Durable("sum", func(_ *ringactor.Turn, sum *wrapperspb.Int64Value, message proto.Message) (proto.Message, error) {
	add, ok := message.(*wrapperspb.Int64Value)
	if !ok {
		return nil, ringactor.Unhandled(message)
	}
	sum.Value += add.GetValue()
	return sum, nil
}, ringactor.Partitions(sumPartitions))

// runApp runs a node with the kind until SIGTERM.
func runApp(file string) {
	kind := sums
	if os.Getenv(crashesEnvironment) != "" {
		kind = fragile
	}
	runKind(file, kind)
}

func runKind(file string, kind ringactor.Kind) {
	cfg, err := config.Load(file)
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	logger, err := zap.NewProduction()
	if err != nil {
		log.Fatal(err)
	}
	n, err := node.Start(ctx, actor.NewActorSystem(), cfg, node.WithKinds(kind), node.WithLogger(logger))
	if err != nil {
		log.Fatal(err)
	}
	<-ctx.Done()
	if err := n.Shutdown(context.Background()); err != nil {
		log.Fatal(err)
	}
}

// sumCaller adds 1 to its own key again and again, from a node that is never killed.
type sumCaller struct {
	key     string
	added   int64
	longest time.Duration // of a request, since the last kill
	began   time.Time     // the last request that has an answer
}

// TestDurableKills kills a random one of three nodes that run durable actors, repeatedly, while callers on a fourth node add to sums. The callers wait for a moment, but no request fails and
// none takes effect twice.
func TestDurableKills(t *testing.T) {
	t.Parallel()
	seed := *killSeed
	if seed == 0 {
		seed = uint64(time.Now().UnixNano())
	}
	t.Logf("-e2e.kills=%d -e2e.seed=%d", *killCount, seed)
	random := rand.New(rand.NewPCG(seed, 0))
	c := newCluster(t, 4)
	for _, m := range c.members[:3] {
		m.app = true
		m.start()
	}
	n := c.startHere(c.members[3])
	c.ready(c.members[:3]...)
	c.settled(n)

	callers, stop, mu := make([]*sumCaller, 16), make(chan struct{}), sync.Mutex{}
	var running sync.WaitGroup
	for i := range callers {
		caller := &sumCaller{key: fmt.Sprint("key", i)}
		callers[i] = caller
		running.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				began := time.Now()
				sum, err := add(n, caller.key, 1)
				mu.Lock()
				caller.added++
				caller.began = began
				caller.longest = max(caller.longest, time.Since(began))
				if err != nil || sum != caller.added {
					t.Errorf("request %d for %s after %v: the sum is %d, %v", caller.added, caller.key, time.Since(began), sum, err)
				}
				mu.Unlock()
				if err != nil {
					return
				}
			}
		})
	}
	var pauses []time.Duration
	for number := 1; number <= *killCount && !t.Failed(); number++ {
		mu.Lock()
		for _, caller := range callers {
			caller.longest = 0
		}
		mu.Unlock()
		victim := c.members[random.IntN(3)]
		victim.kill()
		killed := time.Now()
		c.until("each caller got an answer after the kill", 30*time.Second, func(context.Context) error {
			mu.Lock()
			defer mu.Unlock()
			for _, caller := range callers {
				if caller.began.Before(killed) {
					return fmt.Errorf("%s waits", caller.key)
				}
			}
			return nil
		})
		mu.Lock()
		pause := slices.MaxFunc(callers, func(a, b *sumCaller) int { return int(a.longest - b.longest) }).longest
		mu.Unlock()
		pauses = append(pauses, pause)
		t.Logf("kill %d: node %d, the longest request took %v", number, victim.id, pause.Round(time.Millisecond))
		victim.start()
		c.ready(victim)
		c.settled(n)
	}
	close(stop)
	running.Wait()
	var total int64
	for _, caller := range callers {
		if sum, err := add(n, caller.key, 0); err != nil || sum != caller.added {
			t.Errorf("%s is %d at the end, %v, want %d", caller.key, sum, err, caller.added)
		}
		total += caller.added
	}
	slices.Sort(pauses)
	if len(pauses) > 0 {
		t.Logf("%d requests, none failed; pause after a kill: median %v, longest %v", total, pauses[len(pauses)/2].Round(time.Millisecond), pauses[len(pauses)-1].Round(time.Millisecond))
	}
	c.noPanics()
}

func add(n *node.Node, key string, amount int64) (int64, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	sum, err := ringactor.Request[*wrapperspb.Int64Value](ctx, n, sums, key, wrapperspb.Int64(amount))
	return sum.GetValue(), err
}

// startHere runs a member in this process, without the kind: it calls, and may hold replicas.
func (c *cluster) startHere(m *member) *node.Node {
	c.t.Helper()
	writeFile(c.t, m.config, []byte(m.yaml()))
	cfg, err := config.Load(m.config)
	if err != nil {
		c.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n, err := node.Start(ctx, live.NewSystem().ActorSystem, cfg, node.WithLogger(zap.NewNop()))
	if err == nil {
		err = n.WaitReady(ctx)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		_ = n.Shutdown(ctx)
	})
	return n
}

// settled waits until each partition has a leader and three replicas that have caught up. Another kill would otherwise take the majority.
func (c *cluster) settled(n *node.Node) {
	c.t.Helper()
	var committed [sumPartitions]uint64
	c.until("all partitions have caught up", 2*time.Minute, func(ctx context.Context) error {
		kind, err := consensus.Reply[*metadata.KindView](live.Ask(ctx, n.System(), n.Group(), consensus.NewStaleQuery(&metadata.GetKind{Name: sums.Name})))
		for index := 0; index < sumPartitions && err == nil; index++ {
			err = c.caughtUp(ctx, n, kind, index, &committed[index])
		}
		return err
	})
}

// caughtUp asks all replicas of a partition whether they run, follow one leader and have applied all that was committed when they first answered, which
// it keeps in committed. The present commit index is no goal: one follower of a busy group is always a little behind it.
func (c *cluster) caughtUp(ctx context.Context, n *node.Node, kind *metadata.KindView, index int, committed *uint64) error {
	group := partition.Group{Kind: kind.GetKind().GetName(), KindID: kind.GetKind().GetId(), Partition: uint32(index)}.Name()
	var commit, leader, term uint64
	for round := range 2 {
		for _, r := range kind.GetPartitions()[index].GetReplicas() {
			pid := actor.NewPID(c.members[r.GetNodeId()-1].address(), actors.RaftName(group))
			status, err := consensus.Reply[*consensus.Status](live.Ask(ctx, n.System(), pid, &consensus.GetStatus{}))
			switch {
			case err != nil:
				return fmt.Errorf("%s on node %d: %w", group, r.GetNodeId(), err)
			case round == 0:
				if status.GetTerm() >= term {
					term, leader = status.GetTerm(), status.GetLeader().GetNodeId()
				}
				commit = max(commit, status.GetCommit())
			case status.GetTerm() != term || status.GetLeader().GetNodeId() != leader || leader == 0 || status.GetApplied() < *committed:
				return fmt.Errorf("%s on node %d is behind", group, r.GetNodeId())
			}
		}
		*committed = cmp.Or(*committed, commit)
	}
	return nil
}
