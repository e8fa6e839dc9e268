package raftnode

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/testkit/disk"
	"github.com/hupe1980/rivven-cluster/testkit/network"
	sim "github.com/hupe1980/rivven-cluster/testkit/world"
)

// These tests don't link the whole test kit, and name their flags as it does.
var (
	firstSeed = flag.Uint64("testkit.seed", 1, "the first seed")
	seedCount = flag.Int("testkit.seeds", 0, "the number of seeds")

	// The hunt for a planted bug passes these.
	_ = flag.Bool("testkit.shrink", false, "has no effect")
	_ = flag.String("testkit.report", "", "has no effect")
)

func TestMain(m *testing.M) { await.Main(m) }

// patience is how long the group may take to recover, in virtual time.
const patience = 40 * time.Second

// counter counts its commands.
type counter struct{ sum int64 }

func (c *counter) Apply(consensus.Entry) (proto.Message, error) {
	c.sum++
	return wrapperspb.Int64(c.sum), nil
}

func (c *counter) Query(proto.Message) (proto.Message, error) { return wrapperspb.Int64(c.sum), nil }

func (c *counter) Snapshot() (io.WriterTo, error) {
	return bytes.NewReader(fmt.Append(nil, c.sum)), nil
}

func (c *counter) Restore(r io.Reader) error {
	_, err := fmt.Fscan(r, &c.sum)
	return err
}

// world runs this package's own wiring over simulated hosts, disks and links.
type world struct {
	*sim.World
	t       *testing.T
	net     *network.Network
	config  Config
	members []*host // that nobody has removed
	peers   []*host // whose present addresses a node gets when it starts

	sums     map[int64]bool // that were acknowledged
	highest  int64          // of these
	possible int64          // counts the proposals that may have taken effect
}

type host struct {
	*Node
	w        *world
	machine  *sim.Host
	disk     *disk.Disk
	known    memoryFile
	endpoint *network.Endpoint
	address  string
	moves    int
}

type memoryFile struct{ content []byte }

func (f *memoryFile) Read() ([]byte, error) { return f.content, nil }

func (f *memoryFile) Write(b []byte) error {
	f.content = b
	return nil
}

// simulate runs a story for each seed. Three nodes have formed the group when it begins, and all members must work after it.
func simulate(t *testing.T, cfg Config, story func(w *world)) {
	count := *seedCount
	if count == 0 {
		count = await.Scale(1, 3)
	}
	cfg.Group, cfg.DataDir = "counter", "disk"
	cfg.Machine = func() consensus.Machine { return &counter{} }
	for i := range uint64(count) {
		seed := *firstSeed + i
		cfg.SnapshotThreshold = []uint64{0, 20}[seed%2]
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			sim.WithSeededCrypto(seed, func() {
				w := &world{World: sim.New(sim.Config{Seed: seed}), t: t, config: cfg, sums: map[int64]bool{}}
				defer w.Close()
				w.net = network.New(w.World, network.Model{Latency: sim.Dist{Min: time.Millisecond, Tail: time.Millisecond, Max: 5 * time.Millisecond}})
				w.peers = []*host{w.add(), w.add(), w.add()}
				for _, h := range w.members {
					h.start()
				}
				w.allWork()
				story(w)
				w.allWork()
			})
		})
	}
}

func (w *world) add() *host {
	h := &host{w: w, machine: w.NewHost()}
	h.disk = disk.New(h.machine, uint64(h.machine.ID()), disk.Model{SyncLatency: sim.Dist{Min: time.Millisecond, Tail: time.Millisecond, Max: 3 * time.Millisecond}}, disk.Observer{})
	h.newAddress()
	w.members = append(w.members, h)
	return h
}

func (w *world) join() *host {
	w.t.Helper()
	h := w.add()
	h.start()
	h.works()
	return h
}

func (h *host) newAddress() {
	h.moves++
	h.address = fmt.Sprintf("n%d-%d:9093", h.machine.ID(), h.moves)
	h.endpoint = h.w.net.Add(h.machine, uint64(h.machine.ID()), h.address, h.address)
}

func (h *host) start() {
	w, cfg := h.w, h.w.config
	cfg.Address = h.address
	for _, peer := range w.peers {
		cfg.Peers = append(cfg.Peers, peer.address)
	}
	system := h.machine.Boot(actors.WithLogger(zap.NewNop()))
	open := func() (logstore.Store, snapshots.Files, error) {
		return h.disk.Open(max(h.disk.Generation()+1, uint64(system.Env().Now().UnixMilli())))
	}
	var err error
	h.Node, _, err = spawnSimulated(system, cfg, uint64(h.machine.ID()), h.endpoint.Transport(), open, h.disk.SmallFile(), &h.known)
	w.must(err)
	h.endpoint.ResetConns()
}

func (h *host) crash() {
	h.machine.Kill()
	h.endpoint.Crash(false)
	h.disk.Crash(disk.LoseUnsynced)
}

func (h *host) isReady() bool { return h.machine.Up() && h.replica.waiting.Load() == nil }

// require fails in the words of the kit, from which the hunt for a planted bug reads its verdict.
func (w *world) require(invariant string, holds bool, format string, args ...any) {
	w.t.Helper()
	if !holds {
		w.Fail(invariant, format, args...)
		w.t.Fatalf("seed %d: %v", w.Seed(), w.Failure())
	}
}

func (w *world) must(err error) {
	w.t.Helper()
	w.want(err, nil)
}

func (w *world) want(err, want error) {
	w.t.Helper()
	if !errors.Is(err, want) {
		w.t.Fatalf("at %v: got %v, want %v", w.Now(), err, want)
	}
}

// call runs the world until f has returned on the node.
func (h *host) call(f func(context.Context) error) (err error) {
	h.w.t.Helper()
	done := false
	if h.w.RunUntil(h.isReady, patience) {
		h.machine.Go("call", func(ctx context.Context) {
			err = f(ctx)
			done = true
		})
	}
	if !h.w.RunUntil(func() bool { return done }, patience) || h.w.Failure() != nil {
		h.w.t.Fatalf("at %v: node %d doesn't answer: %v, %v, %v", h.w.Now(), h.ID(), h.w.Failure(), h.Err(), h.replica.waiting.Load())
	}
	return err
}

func (h *host) eventually(f func(context.Context) error) {
	h.w.t.Helper()
	for deadline := h.w.Now() + patience; ; h.w.RunFor(100 * time.Millisecond) {
		err := h.call(f)
		if err == nil {
			return
		}
		if h.w.Now() > deadline {
			h.w.t.Fatalf("at %v, node %d: %v\n%v", h.w.Now(), h.ID(), err, h.report())
		}
	}
}

// count proposes a command. A lost command shows as a sum that is too low or repeats, and a refused or doubled one as too high.
func (h *host) count(ctx context.Context) error {
	w, before := h.w, h.w.highest
	w.possible++
	answer, err := consensus.Reply[*wrapperspb.Int64Value](h.Propose(ctx, wrapperspb.Int64(1)))
	if err != nil {
		if errors.Is(err, consensus.ErrNotLeader) || errors.Is(err, consensus.ErrShuttingDown) {
			w.possible--
		}
		return err
	}
	sum := answer.GetValue()
	if sum <= before || sum > w.possible || w.sums[sum] {
		w.Fail("each command counts once", "node %d counts %d after %d, of %d proposals", h.ID(), sum, before, w.possible)
	}
	w.sums[sum] = true
	w.highest = max(w.highest, sum)
	return nil
}

// works waits until the node can write, and its own replica has all acknowledged commands.
func (h *host) works() {
	h.w.t.Helper()
	h.eventually(h.count)
	acknowledged := h.w.highest
	h.eventually(func(ctx context.Context) error {
		sum, err := consensus.Reply[*wrapperspb.Int64Value](h.Query(ctx, wrapperspb.Int64(0)))
		if err == nil && sum.GetValue() < acknowledged {
			h.w.Fail("a query sees all commands", "node %d reads %d after %d", h.ID(), sum.GetValue(), acknowledged)
		}
		return err
	})
}

func (w *world) allWork() {
	w.t.Helper()
	for _, h := range w.members {
		h.works()
	}
}

func (h *host) report() (status *consensus.Status) {
	h.w.must(h.call(func(ctx context.Context) (err error) {
		status, err = h.status(ctx)
		return err
	}))
	return status
}

// sees waits until the node lists these voters and learners.
func (h *host) sees(want string) {
	h.w.t.Helper()
	h.eventually(func(ctx context.Context) error {
		members, err := h.Members(ctx)
		ids := map[bool][]uint64{}
		for _, m := range members {
			ids[m.Voter] = append(ids[m.Voter], m.ID)
		}
		if got := fmt.Sprint(ids[true], ids[false]); err == nil && got != want {
			return fmt.Errorf("got the members %s, want %s", got, want)
		}
		return err
	})
}

// change calls a method such as Promote.
func (h *host) change(method func(*Node, context.Context, uint64) error, node uint64) error {
	return h.call(func(ctx context.Context) error { return method(h.Node, ctx, node) })
}

func (h *host) remove(old *host) {
	h.w.t.Helper()
	h.w.must(h.change((*Node).Remove, old.ID()))
	h.w.members = slices.DeleteFunc(slices.Clone(h.w.members), func(m *host) bool { return m == old })
}

// tell sends a request straight to another node's replica.
func (h *host) tell(other *host, request proto.Message) error {
	return h.call(func(ctx context.Context) error {
		_, err := consensus.Reply[proto.Message](live.AskWithin(ctx, h.machine.System(), other.Group(), request, time.Second))
		return err
	})
}
