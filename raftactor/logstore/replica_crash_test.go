//go:build long

package logstore_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint/statefile"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore/storetest"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/raftactor/ticker"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

var partitionGroup = partition.Group{Kind: "k", KindID: 1}.Name()

// soleReplica is the only replica of a durable partition, on real files and in virtual time.
type soleReplica struct {
	snapshots.Files
	world   *world.World
	probe   *world.Probe
	group   *actor.PID
	states  *checkpoint.Store
	onDisk  bool
	replica durable.Replica
	stepped func() // called after each turn of an actor
}

func (r *soleReplica) Checkpoints() *checkpoint.Store {
	if !r.onDisk {
		return nil
	}
	return r.states
}

// waitingStore completes each write before Submit returns, so that the world has one goroutine.
type waitingStore struct {
	logstore.Store
	done   chan logstore.Completion
	notify func(logstore.Completion)
}

func (s *waitingStore) Attach(notify func(logstore.Completion)) {
	s.notify = notify
	s.Store.Attach(func(c logstore.Completion) { s.done <- c })
}

func (s *waitingStore) Submit(batch []logstore.GroupWrite, seq uint64) {
	s.Store.Submit(batch, seq)
	s.notify(<-s.done)
}

// startReplica runs a replica on an open log. Without onDisk it is like that of an old release.
func startReplica(dir string, log logstore.Store, onDisk bool) (*soleReplica, error) {
	r := &soleReplica{world: world.New(world.Config{Seed: 1}), onDisk: onDisk, stepped: func() {}}
	dir = filepath.Join(dir, "snapshots")
	files, err := snapshots.OpenDirectory(dir)
	disk, diskErr := statefile.OpenDisk(filepath.Join(dir, "state.d"), log.Groups(), 32<<10, actors.NoMetrics)
	if err = errors.Join(err, diskErr); err != nil {
		return nil, err
	}
	disk.Shrink()
	r.Files, r.states = files, checkpoint.New(disk, r.replica.NewMachine().(stored.Exporter), actors.NoMetrics)
	host := r.world.NewHost("node:1")
	system := host.Boot(actors.WithLogger(zap.NewNop()))
	spawn := func(props *actor.Props) *actor.PID { return system.Root.Spawn(props) }
	self := raftactor.Peer{NodeID: 1, Replica: actors.ReplicaID(log.Identity().DirectoryID), Address: "node:1"}
	props, err := raftactor.Props(raftactor.Config{
		Group: partitionGroup, NodeID: self.NodeID, Replica: self.Replica, Peers: []raftactor.Peer{self},
		SnapshotThreshold: 5, SnapshotTrailing: 1, Machine: r.replica.NewMachine, Ticks: spawn(ticker.Props()),
		Store: raftactor.NodeStorage{
			Writer: spawn(logstore.Props(&waitingStore{Store: log, done: make(chan logstore.Completion, 1)}, logstore.Config{})),
			Reader: log, Snapshots: spawn(snapshots.Props(r, snapshots.Config{})), Files: r,
		},
	})
	if err == nil {
		r.group, r.probe = spawn(props), host.Probe()
	}
	return r, err
}

func (r *soleReplica) run(limit time.Duration, done func() bool) {
	for end := r.world.Now() + limit; !done() && r.world.Now() < end && r.world.Step(); {
		r.stepped()
	}
}

func (r *soleReplica) ask(request proto.Message) any {
	r.probe.Request(r.group, request)
	r.run(time.Minute, func() bool { return len(r.probe.Messages()) > 0 })
	return append(r.probe.Take(), nil)[0]
}

func (r *soleReplica) close() error {
	r.world.Close()
	return r.states.Close()
}

// moment is the disk after a turn that has changed it.
type moment struct {
	events int               // on the tape of the log's files
	files  map[string][]byte // all others
	acked  int               // entries that were acknowledged before the turn
}

// replicaHistory is what a replica has written, and the snapshot of the state after each entry.
type replicaHistory struct {
	*taped
	moments []moment
	states  [][]byte
}

func filesBelow(t testing.TB, dir string) map[string][]byte {
	files := map[string][]byte{}
	err := fs.WalkDir(os.DirFS(dir), "snapshots", func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			files[path], err = os.ReadFile(filepath.Join(dir, path))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func snapshotOf(s durable.State) []byte {
	var b bytes.Buffer
	_, _ = s.WriteTo(&b)
	return b.Bytes()
}

// recordReplica lets a replica write snapshots, move its state to disk at a restart, write
// checkpoints, convert its state file, and merge.
func recordReplica(t *testing.T, rng *rand.Rand) *replicaHistory {
	opts := crashOptions()
	opts.Synchronous, opts.WriteBackLag = true, rng.IntN(3)
	var model durable.State
	h := &replicaHistory{taped: tapeBoltWith(t, true, opts), states: [][]byte{snapshotOf(model)}}
	acked := 0
	for _, onDisk := range []bool{false, true} {
		r, err := startReplica(h.dir, h.Store, onDisk)
		if err != nil {
			t.Fatal(err)
		}
		r.stepped = func() {
			now := moment{h.tape.Len(), filesBelow(t, h.dir), acked}
			if n := len(h.moments); n == 0 || now.events != h.moments[n-1].events || !maps.EqualFunc(now.files, h.moments[n-1].files, bytes.Equal) {
				h.moments = append(h.moments, now)
			}
		}
		r.ask(consensus.NewQuery(&durable.GetInfo{}))
		status, _ := r.ask(&consensus.GetStatus{}).(*consensus.Status)
		for i := range map[bool]int{false: 8, true: 40}[onDisk] {
			e := &durable.Entry{Id: model.Last() + 1, Base: model.Last(), Term: status.GetTerm()}
			for range 3 {
				key := fmt.Sprint("k", rng.IntN(30))
				e.Keys = append(e.Keys, &durable.Key{Key: key, State: bytes.Repeat([]byte{byte(e.Id)}, rng.IntN(3)*400)})
				e.Ids = append(e.Ids, &durable.RequestID{Key: key, Id: fmt.Append(nil, rng.IntN(3))})
			}
			if i == 20 || i == 27 { // the file grows, and is then mostly garbage
				e.Keys = append(e.Keys, &durable.Key{Key: "large", State: make([]byte, (27-i)*5000)})
			}
			model, _ = model.Apply(e.Term, e)
			h.states = append(h.states, snapshotOf(model))
			if _, err := consensus.Reply[*consensus.Proposed](r.ask(consensus.NewPropose(e)), nil); err != nil {
				t.Fatal(err)
			}
			if acked++; i == 12 || i == 33 {
				r.run(10*time.Second, func() bool { return false })
			}
		}
		if err := r.close(); err != nil {
			t.Fatal(err)
		}
	}
	if last := slices.Collect(maps.Keys(h.moments[len(h.moments)-1].files)); slices.ContainsFunc(last, func(name string) bool {
		return !strings.HasSuffix(name, ".state") && !strings.HasSuffix(name, ".seg") || strings.HasSuffix(name, ".1.seg")
	}) {
		t.Fatalf("the history ends with %q, want only sorted files that were merged", last)
	}
	return h
}

// image returns what a power failure may leave during the turn that leads to a moment. bbolt syncs
// the pages of a commit before it writes the meta page.
func (h *replicaHistory) image(before, after moment, rng *rand.Rand) map[string][]byte {
	share := [...]float64{0, 0.5, 0.95, 1}[rng.IntN(4)]
	keep := func() bool { return rng.Float64() < share }
	files := h.tape.Image(before.events+rng.IntN(after.events-before.events+1), keep)
	switch rng.IntN(6) {
	case 0:
		maps.Copy(files, after.files)
	case 1: // new files are there before old ones are removed
		maps.Copy(files, before.files)
		maps.Copy(files, after.files)
	default:
		for _, name := range slices.Sorted(maps.Keys(before.files)) {
			torn, next := slices.Clone(before.files[name]), after.files[name]
			for at := 2 * boltfile.PageSize; at < len(next) && strings.HasSuffix(name, ".db"); at += storetest.SectorBytes {
				if keep() {
					torn = append(torn, make([]byte, max(at+storetest.SectorBytes-len(torn), 0))...)
					copy(torn[at:], next[at:at+storetest.SectorBytes])
				}
			}
			files[name] = torn
		}
	}
	return files
}

// check starts a replica on an image, which must have all that was acknowledged.
func (h *replicaHistory) check(image map[string][]byte, acked int) (err error) {
	dir, err := os.MkdirTemp(h.dir, "image")
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	for name, content := range image {
		path := filepath.Join(dir, name)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600))
	}
	log, openErr := logstore.OpenBolt(dir, h.opts)
	if err = errors.Join(err, openErr); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	r, err := startReplica(dir, log, true)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.close()) }()
	info, err := consensus.Reply[*durable.Info](r.ask(consensus.NewQuery(&durable.GetInfo{})), nil)
	if err != nil {
		return err
	}
	if last := int(info.GetLast()); last < acked || !bytes.Equal(snapshotOf(r.replica.State()), h.states[last]) {
		return fmt.Errorf("%d entries were acknowledged, and the replica has %d, or another state", acked, last)
	}
	return nil
}

// The images cover journal, log, snapshots and state file together.
func TestReplicaSurvivesPowerFailureAtEveryPoint(t *testing.T) {
	t.Parallel()
	await.Long(t)
	rng, images := rand.New(rand.NewPCG(3, 4)), 0
	for images < *crashImages {
		h := recordReplica(t, rng)
		for i := 1; i < len(h.moments); i++ {
			before, after := h.moments[i-1], h.moments[i]
			tries := 2
			if before.events == after.events { // it is about a state or a snapshot
				tries = 16
			}
			for range tries {
				if err := h.check(h.image(before, after, rng), after.acked); err != nil {
					t.Fatalf("image %d, in turn %d of %d: %v", images, i, len(h.moments), err)
				}
				images++
			}
		}
	}
	t.Logf("%d images, nothing acknowledged is lost", images)
}
