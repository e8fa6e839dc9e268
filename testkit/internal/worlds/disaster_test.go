package worlds_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
)

// disaster is a world that loses acknowledged writes, which the models of the workloads don't
// allow. Its keys are sums that only grow, so it can still say what must survive:
//
//   - No sum is lower than in any surviving replica that served the key, or in the backup.
//   - A key is gone only if the operator was told, and had to accept that.
//   - Each key is stored once, and the partitions can split again.
type disaster struct {
	*testkit.World
	rand    *rand.Rand
	keys    []string
	writing bool
	open    int // writes in the background
	backups []*inside.Backup

	straggler *testkit.Node // it stops at a step of a split
	behind    []*savedCopy  // what it had then

	least    map[string]int64 // what each sum must be after the disaster
	accepted bool             // the operator has accepted that keys are lost
}

// varyDisaster draws a world in which a node stops at some step of a split. Then, or several splits
// later, most disks are lost, and an operator repairs, recovers or restores the cluster.
func varyDisaster(r *rand.Rand, s *testkit.Scenario) {
	threshold, kind := pick[uint64](r, 4, 25, 1000), load.SumKind(pick[uint32](r, 1, 1, 2, 3))
	end := pick(r, (*disaster).repair, (*disaster).repair, (*disaster).recover, (*disaster).recover, (*disaster).restore)
	inside.OfScenario(s).Replace(testkit.Scenario{
		Nodes: 5, For: time.Millisecond, Kinds: []ringactor.Kind{kind.With(ringactor.Replicas(pick[uint32](r, 2, 3, 3, 3)))},
		Net: testkit.NetModel{Latency: testkit.Dist{Min: 200 * time.Microsecond, Tail: pick(r, time.Millisecond, 5*time.Millisecond), Max: 50 * time.Millisecond}},
		Configure: func(_ int, cfg *node.Config) {
			cfg.Raft.SnapshotThreshold, cfg.Raft.ElectionTimeoutMin, cfg.Raft.Heartbeat = threshold, 600*time.Millisecond, 240*time.Millisecond
		},
		Setup: func(w *testkit.World) {
			d := &disaster{World: w, rand: w.SeededRand("disaster"), least: map[string]int64{}}
			for _, act := range []func(*disaster){(*disaster).fill, (*disaster).splitUntilItStrikes, end, (*disaster).check} {
				if w.Failure() == nil && !w.Stopped() {
					act(d)
				}
			}
		},
	})
	inside.OfScenario(s).VaryDistance(r)
}

func (d *disaster) table() metadata.State { return d.View().Table() }

func (d *disaster) partitions() []*metadata.KindPartition {
	return slices.Collect(d.table().KindPartitions())
}

func (d *disaster) running() []*testkit.Node {
	return slices.DeleteFunc(d.Nodes(), func(n *testkit.Node) bool { return !n.Up() })
}

// retry calls f until it succeeds. Unlike the condition of Await, f may wait.
func (d *disaster) retry(name string, f func() error) {
	err := f()
	for end := d.Now() + 2*time.Minute; err != nil && d.Now() < end && d.Failure() == nil && !d.Stopped(); err = f() {
		d.RunFor(300 * time.Millisecond)
	}
	d.Require(name, err == nil, "%v", err)
}

func (d *disaster) add(key string, n int64, done func(int64, error)) {
	from, pid := pick(d.rand, d.running()...), actor.NewPID("ring/sum", key)
	process, ok := from.System().ProcessRegistry.Get(pid)
	if !ok {
		done(0, partition.ErrUnavailable)
		return
	}
	inside.OfNode(from).AskProcess(process, pid, wrapperspb.Int64(n), load.KeyTimeout, func(res any, err error) {
		sum, err := partition.Reply[*wrapperspb.Int64Value](res, err)
		done(sum.GetValue(), err)
	})
}

// addToAll adds to each sum at least once, and returns the sums.
func (d *disaster) addToAll(n int64) map[string]int64 {
	sums := map[string]int64{}
	var ask func(key string)
	ask = func(key string) {
		d.add(key, n, func(sum int64, err error) {
			if err == nil {
				sums[key] = sum
			} else {
				d.After(200*time.Millisecond, func() { ask(key) })
			}
		})
	}
	for _, key := range d.keys {
		ask(key)
	}
	d.Await("disaster: all keys answer", 2*time.Minute, func(testkit.View) error {
		if len(sums) < len(d.keys) {
			return fmt.Errorf("%d of %d have, and the partitions are %v", len(sums), len(d.keys), d.partitions())
		}
		return nil
	})
	return sums
}

func (d *disaster) keepWriting() {
	if d.writing {
		d.open++
		d.add(pick(d.rand, d.keys...), 1, func(int64, error) { d.open-- })
		d.After(time.Duration(d.rand.ExpFloat64()*float64(40*time.Millisecond)), d.keepWriting)
	}
}

func (d *disaster) fill() {
	for i := range 20 + d.rand.IntN(30) {
		d.keys = append(d.keys, "k"+strconv.Itoa(i))
	}
	d.AwaitLeader(20 * time.Second)
	d.addToAll(1)
	d.Await("disaster: the kind is placed", time.Minute, testkit.Placed)
	d.writing = true
	d.keepWriting()
}

// beginBackup takes a backup while the world goes on. One that fails is left out.
func (d *disaster) beginBackup(done func()) {
	n := pick(d.rand, d.running()...)
	one := &inside.Backup{Cluster: n.Disk().ClusterID()}
	inside.OfNode(n).ReadBackup(func(parts []*node.BackupPart, err error) {
		if err == nil {
			err = one.Check(parts)
			d.Require("backup: whole", err == nil, "%v", err)
			d.backups = append(d.backups, one)
		}
		done()
	})
}

func (d *disaster) takeBackup() {
	before := len(d.backups)
	d.retry("backup: one succeeds", func() error {
		ended := false
		d.beginBackup(func() { ended = true })
		for !ended && d.Failure() == nil && !d.Stopped() {
			d.RunFor(50 * time.Millisecond)
		}
		if len(d.backups) == before {
			return errors.New("it has failed")
		}
		return nil
	})
}

// beginSplit splits a partition as soon as it is ready. It gives up if the replicas keep moving,
// which they do while a node that they move to is down.
func (d *disaster) beginSplit(p *metadata.KindPartition) (begun bool) {
	kind := d.table().Kind("sum")
	command := &metadata.BeginSplit{Kind: "sum", Id: kind.GetId(), Partition: p.GetPartition(), Child: kind.Child(p), Reason: "a test"}
	for try := 0; try < 20 && !begun; try++ {
		pick(d.rand, d.running()...).Request(metaActor, consensus.NewPropose(command), time.Second, func(any, error) {})
		d.RunFor(200 * time.Millisecond)
		begun = d.table().KindPartition("sum", command.Child) != nil
	}
	return begun
}

func (d *disaster) noneIsFilling(testkit.View) error {
	if slices.ContainsFunc(d.partitions(), (*metadata.KindPartition).GetFilling) {
		return fmt.Errorf("the partitions are %v", d.partitions())
	}
	return nil
}

func (d *disaster) split(among []*metadata.KindPartition) (begun bool) {
	begun = d.beginSplit(pick(d.rand, among...))
	d.Await("disaster: the split ends", 2*time.Minute, d.noneIsFilling)
	d.RunFor(300 * time.Millisecond)
	return begun
}

// atStep calls f once, some turns after a step of a split was proposed, or after a while.
func (d *disaster) atStep(f func(string)) {
	wanted := pick(d.rand, "a split begins", "a parent begins to copy", "a child is being filled", "a child is being filled",
		"a parent seals itself", "a split is being finished", "a half takes its keys", "a parent sweeps")
	skip, turns, reached, done := 0, d.rand.IntN(40), false, false
	if wanted == "a child is being filled" {
		skip = d.rand.IntN(7)
	}
	once := func(at string) {
		if !done {
			done = true
			f(at)
		}
	}
	d.On(testkit.Match{Kind: "turn", Where: func(e testkit.Event) bool {
		if !reached && inside.SplitStep(e) == wanted {
			reached = skip == 0
			skip--
		}
		if reached && strings.HasPrefix(e.Actor, actors.RaftPrefix) {
			turns--
		}
		return turns < 0 && !done
	}}, func(testkit.Event) { d.After(0, func() { once(wanted) }) })
	d.After(5*time.Second, func() { once("no split is under way") })
}

// splitUntilItStrikes returns at the moment of the disaster, with the straggler down.
func (d *disaster) splitUntilItStrikes() {
	if d.rand.IntN(3) == 0 {
		d.split(d.partitions())
		d.Await("disaster: the kind is placed", time.Minute, testkit.Placed)
	}
	if d.rand.IntN(4) > 0 {
		d.takeBackup()
	}
	if d.rand.IntN(3) == 0 {
		d.atStep(func(string) { d.beginBackup(func() {}) })
	}
	parent := pick(d.rand, d.partitions()...)
	kind := d.table().Kind("sum")
	straggler, atOnce := d.NodeOf(pick(d.rand, parent.GetReplicas()...).GetReplica()), d.rand.IntN(3) == 0 || kind.GetReplicationFactor() < 3
	struck := false
	d.atStep(func(at string) {
		d.Sometimes("a node stops before a disaster while "+at, true)
		d.straggler, d.behind, struck = straggler, d.copiesOf(straggler), true
		straggler.Crash(testkit.KeepPageCache)
		if atOnce {
			d.pauseHolders(parent)
		}
	})
	d.beginSplit(parent)
	for !struck && d.Failure() == nil && !d.Stopped() {
		d.RunFor(10 * time.Millisecond)
	}
	if !atOnce {
		d.Await("disaster: the split ends", 2*time.Minute, d.noneIsFilling)
		for range d.rand.IntN(3) {
			d.split(slices.DeleteFunc(d.partitions(), func(p *metadata.KindPartition) bool {
				return p.GetPartition()%kind.Modulus(parent) != parent.GetPartition()
			}))
		}
		if d.RunFor(500 * time.Millisecond); d.rand.IntN(3) == 0 {
			d.takeBackup()
		}
		d.pauseHolders(parent)
	}
	d.writing = false
}

// pauseHolders freezes the other nodes that had a partition, so that their disks stay as they are.
func (d *disaster) pauseHolders(p *metadata.KindPartition) {
	for _, r := range p.GetReplicas() {
		if n := d.NodeOf(r.GetReplica()); n != d.straggler {
			n.Pause(time.Hour)
		}
	}
}

// repair destroys the disks of the frozen nodes, and repairs the running cluster.
func (d *disaster) repair() {
	request := node.Repair{}
	lost := slices.DeleteFunc(d.Nodes(), func(n *testkit.Node) bool { return !n.Up() || !n.Paused() })
	if len(lost) == 1 && d.rand.IntN(2) == 0 {
		lost = append(lost, d.straggler)
	} else {
		d.straggler.Restart()
	}
	for _, n := range lost {
		n.Wipe()
		request.Lost = append(request.Lost, n.NodeID())
	}
	d.RunFor(3 * time.Second)
	var from *inside.Backup
	if len(d.backups) > 0 && d.rand.IntN(4) > 0 {
		from = pick(d.rand, d.backups...)
		for _, c := range d.copiesIn(from) {
			d.expect(c, true)
		}
	}
	d.repairUntilDone(request, from)
	// Only the copies that are set aside are still what the repair saw. A replica of a group with a
	// quorum catches up, and deletes the keys that it has given away.
	for _, n := range d.running() {
		for _, c := range d.copiesOf(n) {
			if id, ok := partition.ParseGroup(c.ref.Group); ok && d.table().Kind("sum").Group(d.table().KindPartition("sum", id.Partition)) != id {
				d.expect(c, true)
			}
		}
	}
}

// repairUntilDone lets partitions start empty only after a repair has refused to go on without that.
func (d *disaster) repairUntilDone(request node.Repair, from *inside.Backup) {
	d.retry("disaster: the repair succeeds", func() error {
		attempt := request
		if from != nil {
			attempt.Backup = bytes.NewReader(from.File.Bytes())
		}
		answer, err := pick(d.rand, d.running()...).Ask(actors.NameNode, &attempt, 15*time.Second)
		if result, ok := answer.(*node.Repaired); ok {
			err = result.Err
			d.Sometimes("a repair after a disaster", result.Repaired > 0)
		}
		if err != nil && strings.Contains(err.Error(), "let it start empty") {
			request.Empty, d.accepted = true, true
		}
		return err
	})
}

// restore makes a new cluster from a backup that lacks partitions, and repairs these from a later one.
func (d *disaster) restore() {
	for _, n := range d.Nodes() {
		if inside.OfNode(n).Resume(); !n.Up() {
			n.Restart()
		}
	}
	if len(d.backups) == 0 {
		d.takeBackup()
	}
	older := pick(d.rand, d.backups...)
	d.Await("disaster: the split ends", 2*time.Minute, d.noneIsFilling)
	d.addToAll(1)
	if d.rand.IntN(2) == 0 {
		d.atStep(func(string) { d.beginBackup(func() {}) })
		d.split(d.partitions())
	}
	before := len(d.backups)
	d.takeBackup()
	newer := d.backups[max(before-d.rand.IntN(2), slices.Index(d.backups, older))]
	kept := slices.DeleteFunc(d.copiesIn(older), func(c *savedCopy) bool { return c.ref.Group != actors.GroupMeta && d.rand.IntN(3) > 0 })
	for _, c := range d.copiesIn(newer) {
		d.expect(c, true)
	}
	for _, c := range kept { // where the cluster has a partition, it doesn't use the later backup
		for key := range d.stateOf(c).Keys("") {
			d.least[key] = 1
		}
	}
	for _, n := range d.Nodes() {
		n.Wipe()
	}
	first := pick(d.rand, d.Nodes()...)
	err := inside.OfNode(first).Restore(d.partial(older, kept))
	d.Require("restore: it succeeds", err == nil, "%v", err)
	d.startFrom(first)
	d.repairUntilDone(node.Repair{OtherCluster: true}, newer)
}

// startFrom starts the first node of a new cluster, and lets the others join.
func (d *disaster) startFrom(first *testkit.Node) {
	first.Restart()
	d.AwaitLeader(time.Minute)
	for _, n := range d.NodesWithout(first) {
		n.Restart()
	}
	d.Await("disaster: all nodes join", 2*time.Minute, func(v testkit.View) error {
		for _, n := range d.Nodes() {
			if v.Table().Node(n.NodeID()).GetReplica() != n.Replica() {
				return fmt.Errorf("node %d has not", n.ID())
			}
		}
		return nil
	})
}

// recover makes a new cluster from the straggler's disk, and perhaps that of another node. If that
// one has lost its replica of the metadata, its partitions are ahead of them.
func (d *disaster) recover() {
	survivors := []survivor{{d.straggler, d.straggler.Disk().Identity(), d.behind}}
	if d.rand.IntN(3) > 0 {
		other := pick(d.rand, d.running()...)
		copies, keepsMetadata := d.copiesOf(other), d.rand.IntN(2) == 0
		copies = slices.DeleteFunc(copies, func(c *savedCopy) bool { return c.ref.Group == actors.GroupMeta && !keepsMetadata })
		survivors = slices.Insert(survivors, d.rand.IntN(2), survivor{other, other.Disk().Identity(), copies})
	}
	for _, s := range survivors {
		for _, c := range s.copies {
			d.expect(c, true)
		}
	}
	for _, n := range d.Nodes() {
		n.Wipe()
	}
	plan, err := d.recoverFrom(survivors)
	if d.Require("recovery: it succeeds", err == nil, "%v", err); err != nil {
		return
	}
	d.Sometimes("a recovery takes a partition from another group", len(plan.Selection.Derived) > 0)
	d.startFrom(survivors[0].node)
	if len(plan.Selection.Missing) == 0 {
		return
	}
	var from *inside.Backup
	if len(d.backups) > 0 {
		from = pick(d.rand, d.backups...)
		for _, c := range d.copiesIn(from) {
			d.expect(c, false)
		}
	}
	d.repairUntilDone(node.Repair{OtherCluster: true}, from)
}

// expect notes that the keys of a copy must survive: with its sums if it counts, otherwise with any.
func (d *disaster) expect(c *savedCopy, counts bool) {
	state := d.stateOf(c)
	share := state.Share()
	for key, encoded := range state.Keys("") {
		switch {
		case counts && share.Owns(key):
			d.least[key] = max(d.least[key], sumIn(encoded))
		case share.Owns(key), share.GetFilledBy() != 0 && share.GetModulus() != 0:
			d.least[key] = max(d.least[key], 1)
		}
	}
}

func (d *disaster) check() {
	for _, n := range d.Nodes() {
		if !n.Up() {
			n.Restart()
		}
	}
	d.Await("disaster: all writes end", time.Minute, func(testkit.View) error {
		if d.open > 0 {
			return fmt.Errorf("%d are open", d.open)
		}
		return nil
	})
	sums, present := d.addToAll(0), uint64(0)
	for _, key := range d.keys {
		switch sum := sums[key]; {
		case sum < d.least[key], sum == 0 && !d.accepted:
			d.Fail("disaster: no key is lost silently", "%s is %d, a surviving copy has %d, and the partitions are %v", key, sum, d.least[key], d.partitions())
			return
		case sum > 0:
			present++
		}
	}
	d.Await("disaster: the split ends", 2*time.Minute, d.noneIsFilling)
	d.Await("disaster: the kind is placed", 3*time.Minute, testkit.Placed)
	d.storesOnce(present)
	d.retry("disaster: another split begins", func() error {
		if !d.split(d.partitions()) {
			return fmt.Errorf("the partitions are %v", d.partitions())
		}
		return nil
	})
	after := d.addToAll(0)
	for _, key := range d.keys {
		d.Require("disaster: a later split keeps all keys", after[key] == sums[key], "%s is %d, and was %d", key, after[key], sums[key])
	}
}

func (d *disaster) storesOnce(keys uint64) {
	d.retry("disaster: each key is stored once", func() error {
		stored := uint64(0)
		for _, p := range d.partitions() {
			group := actors.RaftName(d.table().Kind("sum").Group(p).Name())
			holder := d.NodeOf(p.GetReplicas()[0].GetReplica())
			info, err := consensus.Reply[*durable.Info](holder.Ask(group, consensus.NewQuery(&durable.GetInfo{}), 2*time.Second))
			if err != nil {
				return err
			}
			stored += info.GetKeys()
		}
		if stored != keys {
			return fmt.Errorf("the partitions have %d records of %d keys", stored, keys)
		}
		return nil
	})
}
