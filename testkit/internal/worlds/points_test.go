package worlds_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
	"github.com/hupe1980/rivven-cluster/testkit/internal/memory"
)

const (
	pointWhole  = "points: each is a whole backup"
	pointStays  = "points: a listed one has all its objects"
	pointKept   = "points: none expires early"
	pointSeries = "points: a restored cluster has its own series"
	pointFixed  = "points: no object is overwritten"
	pointGoesOn = "points: the schedule goes on"
)

// schedule watches the bucket of a cluster that takes backups by itself.
type schedule struct {
	*testkit.World
	mishaps
	rand     *rand.Rand
	settings config.Backup
	failures float64       // the share of requests that fail
	delay    time.Duration // the mean of a request

	stored  memory.Bucket     // as the nodes have written it
	cuts    map[int]*point    // the last that has begun, by node
	written map[string]*point // by the name of the manifest
	listed  []*point
	calm    int    // the cuts that have begun since the faults
	healed  bool   // a point is listed that began well after the faults; later ones aren't checked
	closed  string // the series of the cluster that was destroyed
}

// point is a restore point, with what was acknowledged before its cut began.
type point struct {
	*inside.Backup
	needed map[string]uint64 // the last applied entry that has changed anything, by group
	began  time.Duration
	healed bool
	reader *points.Reader // set once it was listed
}

// addPoints gives a scenario a schedule of backups, and ends it with the restore of a point.
func addPoints(r *rand.Rand, s *testkit.Scenario) {
	every := time.Duration(1+r.IntN(2)) * time.Second
	h := &schedule{
		rand: r, settings: config.Backup{To: "s3://simulated", Every: every, Keep: every * time.Duration(1+r.IntN(4))},
		failures: 0.1 * float64(r.IntN(3)), delay: time.Millisecond << r.IntN(8),
		stored: memory.Bucket{}, cuts: map[int]*point{}, written: map[string]*point{},
	}
	if s.Workload.Backups == 0 { // the others have backups on demand, too
		s.Workload.Backups = time.Hour
	}
	s.Workload.Restore = true
	setup := s.Setup
	s.Setup = func(w *testkit.World) {
		h.start(w)
		if setup != nil {
			setup(w)
		}
		w.After(0, func() { w.Eventually(pointGoesOn, 2*time.Minute, h.finish) }) // after the workload's
	}
}

func (h *schedule) start(w *testkit.World) {
	h.World = w
	h.drawMishaps()
	inside.Of(w).RestartWithSchedule(h.settingsOf, func(id int, system *actor.ActorSystem, to string) node.Bucket {
		return faultyBucket{h, w.Node(id), system, to}
	})
	h.misconfigure()
	w.On(testkit.Match{Kind: "turn", Where: func(e testkit.Event) bool {
		return e.Message != nil && reflect.TypeOf(e.Message).String() == "*backup.cutBegins"
	}}, func(e testkit.Event) {
		if inside.Of(w).FaultsOver() {
			h.calm++
		}
		if !h.healed {
			h.cuts[e.Node] = &point{Backup: inside.OfNode(w.Node(e.Node)).BeginBackup(), began: w.Now(), healed: h.calm > 3}
			h.cuts[e.Node].needed = h.skipHolds(h.cuts[e.Node].Applied)
		}
	})
	w.On(testkit.Match{Kind: "restore"}, func(testkit.Event) { h.closed = h.listed[0].reader.Point.Series })
}

// changesState reports false for holds and empty entries, which a point may leave out.
func changesState(e *raftpb.Entry) bool {
	return e == nil || len(e.GetData()) > 0 && !strings.HasSuffix(wire.CommandType(e), "durable.v1.Hold")
}

func (h *schedule) skipHolds(applied map[string]uint64) map[string]uint64 {
	needed := maps.Clone(applied)
	for _, group := range slices.Sorted(maps.Keys(needed)) {
		for slices.ContainsFunc(h.Nodes(), func(n *testkit.Node) bool { return !changesState(n.Disk().Entry(group, needed[group])) }) {
			needed[group]--
		}
	}
	return needed
}

// isIdle reports whether a chain has no change that was applied after the cut had begun.
func (h *schedule) isIdle(p *point, chain *points.Chain) bool {
	before := p.Applied[chain.Group]
	for entries, err := range p.reader.Log(context.Background(), chain) {
		if err != nil || slices.ContainsFunc(entries, func(e *raftpb.Entry) bool { return e.GetIndex() > before && changesState(e) }) {
			return false
		}
	}
	return !inside.Of(h.World).GroupIn(p.Cluster, chain.Group).HasCommands(before, chain.Snapshot.Index)
}

// finish leaves the restore only the points that were listed last.
func (h *schedule) finish(testkit.View) error {
	// A schedule never lets the metadata rest.
	inside.Of(h.World).NeverIdle()
	if !h.healed {
		return errors.New("no point has begun and ended since the faults")
	}
	if !h.auditing {
		h.audit()
	}
	if !h.audited {
		return errors.New("the points are not audited yet")
	}
	for _, name := range slices.Sorted(maps.Keys(h.written)) {
		if p := h.written[name]; p.reader != nil && p.Calls != nil {
			p.Calls.Check()
		}
	}
	var restorable []*inside.Backup
	for _, p := range h.listed {
		p.Restore = func(t recovery.Target) (*recovery.NewCluster, error) {
			return recovery.RestorePoint(context.Background(), p.reader, t)
		}
		restorable = append(restorable, p.Backup)
	}
	inside.Of(h.World).SetBackups(restorable)
	return nil
}

// change changes the bucket, and checks all points that it lists then.
func (h *schedule) change(apply func()) {
	if apply(); h.healed {
		return
	}
	all, err := points.List(context.Background(), h.stored)
	h.Require(pointStays, err == nil, "%v", err)
	h.listed = nil
	for _, listed := range all {
		p := h.written[listed.String()]
		if p.reader == nil {
			if err := h.check(p, listed); err != nil {
				h.Fail(pointWhole, "point %d: %v", listed.Ticket, err)
				return
			}
		}
		gone := h.visible.Harms[listed.Series+"/points/"+listed.String()] == memory.Deleted
		for _, chain := range p.reader.Chains {
			for _, e := range slices.Concat(chain.Snapshot.Extents, chain.Log) {
				h.Require(pointStays, gone || h.stored[listed.Series+"/data/"+e.Object] != nil, "point %d lacks %s", listed.Ticket, e.Object)
			}
		}
		h.listed, h.healed = append(h.listed, p), h.healed || p.healed
	}
	if len(all) > 0 && all[0].Previous != 0 {
		h.Sometimes("a point expires", true)
		age := h.Now() - h.listed[0].began
		h.Require(pointKept, age >= h.settings.Keep*9/10, "the oldest point is %v old, and they are kept for %v", age, h.settings.Keep) // clocks drift
	}
}

// check makes a file of a point, for the checks of all backups.
func (h *schedule) check(p *point, listed points.Point) (err error) {
	if p.reader, err = points.Open(context.Background(), maps.Clone(h.stored), listed); err != nil {
		return err
	}
	p.reader.Keys = h.keys
	h.Count("restore point")
	h.Sometimes("a point is written under faults", !inside.Of(h.World).FaultsOver())
	p.Repaired, p.Idle = inside.Of(h.World).HasLostDisks(), map[string]bool{}
	var parts []*node.BackupPart
	for _, chain := range p.reader.Chains {
		if chain.End.Index < p.needed[chain.Group] {
			return fmt.Errorf("group %s has index %d, and %d was applied before", chain.Group, chain.End.Index, p.needed[chain.Group])
		}
		p.Idle[chain.Group] = h.isIdle(p, chain)
		delete(p.Applied, chain.Group)
		h.Sometimes("a chain goes through several points", len(chain.Log) > 2)
		part, err := p.partOf(chain)
		if err != nil {
			return err
		}
		parts = append(parts, part)
	}
	return p.Check(parts)
}

// partOf returns the state at the end of a chain, or only its snapshot if no model knows the group.
func (p *point) partOf(chain *points.Chain) (*node.BackupPart, error) {
	ctx := context.Background()
	var machine consensus.Machine
	switch group, _ := partition.ParseGroup(chain.Group); {
	case chain.Group == actors.GroupMeta:
		machine = &metadata.Machine{}
	case group.Kind == "sum" || group.Kind == load.CallsKind || p.Bank != nil && p.Bank.Has(group.Kind):
		machine = (&durable.Replica{}).NewMachine()
	default:
		data, err := io.ReadAll(p.reader.Snapshot(ctx, chain))
		return &node.BackupPart{Snapshot: chain.Ref(), Data: data}, err
	}
	replayed, err := points.Replay(ctx, p.reader, chain, machine, nil, applier.ReplayerOfSnapshot)
	if err != nil {
		return nil, err
	}
	var data bytes.Buffer
	ref, err := checkpoint.WriteSnapshot(&data, replayed.At(), replayed)
	return &node.BackupPart{Snapshot: ref, Data: data.Bytes()}, err
}

// faultyBucket is the bucket as a node sees it.
type faultyBucket struct {
	*schedule
	node   *testkit.Node
	system *actor.ActorSystem
	to     string
}

// request lets the bucket act after a while, even if the node has crashed by then. A request that fails
// may take effect all the same, and seconds later.
func (b faultyBucket) request(ctx context.Context, act func()) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	took := time.Duration(b.rand.ExpFloat64() * float64(b.delay))
	var failure error
	switch {
	case inside.Of(b.World).FaultsOver():
		took = time.Millisecond
		b.After(0, act)
	case b.rand.Float64() >= b.failures:
		b.After(took/2, act)
	default:
		if failure = errors.New("the bucket fails"); b.rand.IntN(2) == 0 {
			b.After(time.Duration(b.rand.ExpFloat64()*float64(2*time.Second)), act)
		}
	}
	return errors.Join(live.Sleep(ctx, b.system, took+time.Microsecond), failure)
}

func (b faultyBucket) Put(ctx context.Context, name string, data []byte) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	series, rest, _ := strings.Cut(name, "/")
	b.Require(pointSeries, series != b.closed, "node %d writes %s", b.node.ID(), name)
	encrypted := bytes.HasPrefix(data, []byte("age-encryption.org/"))
	b.Require(pointPolicy, b.to == b.settings.To && (!strings.HasPrefix(rest, "data/") || encrypted == (b.keys != nil)), "node %d writes %s to %s, encrypted: %t", b.node.ID(), name, b.to, encrypted)
	b.Require(pointTrusted, len(b.visible.Harms) > 0 || !strings.HasPrefix(rest, "broken/"), "node %d writes %s", b.node.ID(), name)
	if manifest, ok := strings.CutPrefix(rest, "points/"); ok && !b.healed && b.written[manifest] == nil {
		b.written[manifest] = b.cuts[b.node.ID()]
	}
	data = bytes.Clone(data)
	return b.request(ctx, func() {
		old, exists := b.stored[name]
		b.Require(pointFixed, !exists || bytes.Equal(old, data), "node %d changes %s", b.node.ID(), name)
		b.change(func() { b.stored[name] = data })
	})
}

func (b faultyBucket) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	var data []byte
	var missing error
	if err := b.request(ctx, func() { data, missing = b.visible.Get(ctx, name, offset, length) }); err != nil {
		return nil, err
	}
	return data, missing
}

func (b faultyBucket) List(ctx context.Context, folder, after string) ([]node.BucketObject, error) {
	var listed []node.BucketObject
	if err := b.request(ctx, func() { listed, _ = b.visible.List(ctx, folder, after) }); err != nil {
		return nil, err
	}
	return listed, nil
}

func (b faultyBucket) Delete(ctx context.Context, names []string) error {
	for _, name := range names {
		if err := b.request(ctx, func() { b.change(func() { delete(b.stored, name) }) }); err != nil {
			return err
		}
	}
	return nil
}
