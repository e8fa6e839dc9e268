//go:build long

package store_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// tagged is a kind that stores nothing but tags. Any other message than a command is answered with
// all that the partition has in the table and in its index, for all keys.
var tagged = ringactor.Durable("tagged", func(t *ringactor.Turn, _ *wrapperspb.BoolValue, m proto.Message) (proto.Message, error) {
	if command, ok := m.(*wrapperspb.StringValue); ok {
		handleTag((*turn.Turn)(t), command.GetValue())
		return command, nil
	}
	var lines []string
	for found := range tags.Range(turn.TxOf((*turn.Turn)(t)), "", "") {
		lines = append(lines, fmt.Sprintf("table: %s has %s", found.GetKey(), found.GetState()))
	}
	for at := range byLabel.Rows(turn.TxOf((*turn.Turn)(t))).Range("", "") {
		label := table.Text(at)
		lines = append(lines, fmt.Sprintf("index: %s has %s", at[len(table.Prefix(label)):], label))
	}
	slices.Sort(lines)
	return wrapperspb.String(strings.Join(lines, "\n")), nil
}, ringactor.Partitions(1))

// cluster is three simulated nodes, and the tags that they have acknowledged.
type cluster struct {
	*testkit.World
	ctx    context.Context
	random *rand.Rand
	want   map[[2]string]bool // key and label
}

// play runs a script on a cluster that has some hundred tags.
func play(t *testing.T, s testkit.Scenario, script func(*cluster)) {
	t.Helper()
	s.Kinds, s.For = []ringactor.Kind{tagged}, time.Millisecond
	s.Configure = func(_ int, cfg *node.Config) { cfg.Raft.SnapshotThreshold, cfg.Budget.StateMiB = 10_000, 1 }
	s.Setup = func(w *testkit.World) {
		c := &cluster{World: w, ctx: t.Context(), random: w.SeededRand("tags"), want: map[[2]string]bool{}}
		w.RunUntil(func() bool { return w.View().Table().KindCount() > 0 }, time.Minute)
		c.settle()
		c.change(400)
		script(c)
	}
	if err := testkit.Find(s, 2); err != nil {
		t.Fatal(err)
	}
}

func (c *cluster) must(what string, err error) { c.Require(what, err == nil, "%v", err) }

func (c *cluster) settle() {
	c.Await("the replicas are the wanted ones", 3*time.Minute, testkit.Placed)
	c.Await("all replicas agree", time.Minute, testkit.SameIndexes)
}

func (c *cluster) send(key, command string) error {
	_, err := ringactor.Request[*wrapperspb.StringValue](c.ctx, c.Node(1), tagged, key, wrapperspb.String(command))
	switch t := [2]string{key, command[1:]}; {
	case err != nil:
	case command[0] == '+':
		c.want[t] = true
	default:
		delete(c.want, t)
	}
	return err
}

// change draws tags, deletes those that exist, and adds the others.
func (c *cluster) change(count int) {
	for range count {
		key, label, sign := fmt.Sprint("key-", c.random.IntN(100)), fmt.Sprint("label-", c.random.IntN(5)), "+"
		if c.want[[2]string{key, label}] {
			sign = "-"
		}
		c.must("a tag is changed", c.send(key, sign+label))
	}
}

// compare returns an error unless each of so many partitions has exactly the tags of its keys.
func (c *cluster) compare(ctx context.Context, through ringactor.Node, partitions uint32) error {
	for p := range partitions {
		var want []string
		var key string
		for t := range c.want {
			if keymap.PartitionOf(t[0], partitions) == p {
				key, want = max(key, t[0]), append(want, "table: "+t[0]+" has "+t[1], "index: "+t[0]+" has "+t[1])
			}
		}
		slices.Sort(want)
		answer, err := ringactor.Request[*wrapperspb.StringValue](ctx, through, tagged, key, wrapperspb.Bool(true))
		if err != nil {
			return err
		}
		if got := strings.Split(answer.GetValue(), "\n"); !slices.Equal(got, want) {
			without := func(a, b []string) []string {
				return slices.DeleteFunc(slices.Clone(a), func(line string) bool { return slices.Contains(b, line) })
			}
			return fmt.Errorf("partition %d lacks %.100q, and should not have %.100q", p, without(want, got), without(got, want))
		}
	}
	return nil
}

func (c *cluster) expectTags(partitions uint32) {
	c.must("the partitions have their tags", c.compare(c.ctx, c.Node(1), partitions))
}

// group returns the name of the first partition's group.
func (c *cluster) group() string {
	return partition.Group{Kind: tagged.Name, KindID: c.View().Table().Kind(tagged.Name).GetId()}.Name()
}

func (c *cluster) takeSnapshots() {
	c.settle()
	for _, n := range c.Nodes() {
		_, err := consensus.Reply[*consensus.SnapshotTaken](n.Ask(actors.RaftName(c.group()), &consensus.TakeSnapshot{}, 10*time.Second))
		c.must("a snapshot is taken", err)
	}
}

func (c *cluster) restart() {
	for _, n := range c.Nodes() {
		n.Crash(testkit.LoseUnsynced)
	}
	for _, n := range c.Nodes() {
		n.Restart()
	}
	c.settle()
}

// A table needs only its declaration to take part in all that happens to a partition.
func TestNewSort(t *testing.T) {
	t.Run("restart", func(t *testing.T) { play(t, testkit.Scenario{}, surviveRestarts) })
	t.Run("snapshot", func(t *testing.T) { play(t, testkit.Scenario{}, surviveTheLossOfEachDisk) })
	t.Run("split", func(t *testing.T) { play(t, testkit.Scenario{}, surviveASplit) })
	t.Run("backup", surviveABackup)
	t.Run("budget", func(t *testing.T) { play(t, testkit.Scenario{}, countInTheBudget) })
}

func surviveRestarts(c *cluster) {
	c.restart() // from the log
	c.expectTags(1)
	c.takeSnapshots()
	c.change(50)
	c.restart() // from a checkpoint, and the log behind it
	c.expectTags(1)
}

// In the end each replica, and so also the leader, was built from the snapshot of another.
func surviveTheLossOfEachDisk(c *cluster) {
	c.takeSnapshots()
	written := c.View().Applied(c.Node(1), c.group())
	for _, n := range c.Nodes() {
		n.Wipe()
		n.Restart()
		c.Await("the node gets a snapshot with all tags", 3*time.Minute, func(testkit.View) error {
			if got := n.Disk().State(c.group()).Snapshot; got == nil || got.Index < written {
				return fmt.Errorf("node %d has the snapshot %v, want index %d", n.ID(), got, written)
			}
			return nil
		})
		c.settle()
		votes := func() bool {
			return slices.ContainsFunc(n.Status().GetVoters(), func(p *consensus.Peer) bool { return p.GetReplica() == n.Replica() })
		}
		for until := c.Now() + time.Minute; !votes() && c.Now() < until && c.Failure() == nil; {
			c.RunFor(time.Second)
		}
		c.Require("it votes in the metadata again", votes(), "node %d", n.ID())
	}
	c.expectTags(1)
}

func surviveASplit(c *cluster) {
	c.takeSnapshots()
	deletesPassedOn := 0
	c.On(testkit.Match{Kind: "turn", Message: (*consensus.Propose)(nil)}, func(e testkit.Event) {
		command, _ := consensus.Unpack(e.Message.(*consensus.Propose).GetCommand())
		if filling, _ := command.(*entry.Entry); filling.GetShare().GetFilledBy() != 0 {
			for _, part := range filling.GetParts() {
				if slices.ContainsFunc(part.GetRecords(), func(c *store.Change) bool { return c.GetDelete() != nil }) {
					deletesPassedOn++
				}
			}
		}
	})
	split := &metadata.SetKindSplits{Name: tagged.Name, Id: c.View().Table().Kind(tagged.Name).GetId(), MinPartitions: new(uint32(2))}
	_, err := consensus.Reply[*consensus.Proposed](c.Node(1).Ask(actors.RaftName(actors.GroupMeta), consensus.NewPropose(split), 10*time.Second))
	c.must("the split is asked for", err)
	child := func() *metadata.KindPartition { return c.View().Table().KindPartition(tagged.Name, 1) }
	c.RunUntil(func() bool { return child() != nil }, time.Minute)
	early := "a" // the copy passes this key first, so it misses its later changes
	for keymap.PartitionOf(early, 2) != 1 {
		early += "a"
	}
	for i, until := 0, c.Now()+time.Minute; child().GetFilling() && c.Now() < until && c.Failure() == nil; i++ {
		c.must("a tag is added", c.send(early, fmt.Sprint("+", i)))
		if i%2 == 1 {
			c.must("a tag is deleted", c.send(early, fmt.Sprint("-", i-1)))
			c.change(1)
		}
	}
	c.Require("tags change while they are copied", deletesPassedOn > 0, "the child was told of no deletion")
	c.settle()
	c.RunFor(time.Minute) // the parent deletes what has moved
	c.expectTags(2)
	c.restart()
	c.expectTags(2)
}

// The kit takes a backup when the script has ended, wipes all disks, and restores it on one node.
func surviveABackup(t *testing.T) {
	played, compared := 0, map[*cluster]bool{}
	var restored *cluster
	s := testkit.Scenario{Workload: testkit.Workload{Backups: 1000 * time.Hour, Restore: true}}
	s.OnReady = func(w *testkit.World, n *testkit.Node) {
		if c := restored; c != nil && c.World == w {
			n.Go("compare", func(ctx context.Context, n *node.Node) error {
				err := c.compare(ctx, n, 1)
				if err == nil {
					compared[c] = true
				}
				return err
			})
		}
	}
	play(t, s, func(c *cluster) {
		c.takeSnapshots()
		c.change(50)
		played++
		c.On(testkit.Match{Kind: "restore"}, func(testkit.Event) { restored = c })
	})
	if len(compared) != played {
		t.Errorf("%d of %d restored clusters were compared", len(compared), played)
	}
}

func countInTheBudget(c *cluster) {
	// A label is stored three times: in the record, in its position, and in the index.
	const size, most = 4000, 1 << 20 / (3 * 4000)
	label := func(i int) string { return fmt.Sprintf("%0*d", size, i) }
	added, err := 0, c.send("large", "+"+label(0))
	for ; err == nil && added <= most; err = c.send("large", "+"+label(added)) {
		added++
		c.RunFor(100 * time.Millisecond)
	}
	c.Require("a tag is refused near the budget", errors.Is(err, partition.ErrOverBudget) && added > most/2, "after %d tags: %v", added, err)
	c.takeSnapshots()
	c.restart()
	c.expectTags(1)
	err = c.send("large", "+"+label(added))
	c.Require("tags count after a restart", errors.Is(err, partition.ErrOverBudget), "%v", err)
	for i := range added / 2 {
		c.must("a tag is deleted at the budget", c.send("large", "-"+label(i)))
	}
	c.RunFor(time.Second)
	c.must("that makes room", c.send("large", "+"+label(added)))
	c.expectTags(1)
}
