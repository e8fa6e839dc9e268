package topiclog_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// cluster is three simulated nodes with logs for all topics but "plain". The topic "own" is in an app's own storage.
// Its methods are for the task that runs a test's script.
type cluster struct {
	*testkit.World
	ctx     context.Context
	clients map[*node.Node]*topiclog.Client
	// readBytes is what the logs have read from all disks.
	readBytes int
	// syncs and writtenBytes count those of the logs on all disks.
	syncs, writtenBytes int
	// syncDelay makes the syncs of some files slower, unless it is nil.
	syncDelay func(name string) time.Duration
	// diskTime does the same by the bytes that a disk has been given since its last sync, which unsynced counts.
	diskTime func(disk *testkit.AppDisk, bytes int) time.Duration
	unsynced map[*testkit.AppDisk]int
	// ownSyncTime delays each sync of the topic "own" once, however many files it takes.
	ownSyncTime *time.Duration
	// journals has an entry for each disk whose logs may share their syncs.
	journals map[*testkit.AppDisk]*atomic.Value
}

type countingDisk struct {
	*testkit.AppDisk
	c *cluster
}

func (d countingDisk) Read(ctx context.Context, name string, offset int64, length int) ([]byte, error) {
	data, err := d.AppDisk.Read(ctx, name, offset, length)
	d.c.readBytes += len(data)
	return data, err
}

func (d countingDisk) Write(ctx context.Context, name string, offset int64, data []byte) error {
	d.c.writtenBytes += len(data)
	if d.c.diskTime != nil {
		d.c.unsynced[d.AppDisk] += len(data)
	}
	return d.AppDisk.Write(ctx, name, offset, data)
}

func (d countingDisk) Sync(ctx context.Context, name string) error {
	d.c.syncs++
	if d.c.syncDelay != nil {
		_ = testkit.Sleep(ctx, d.c.syncDelay(name))
	}
	if bytes := d.c.unsynced[d.AppDisk]; d.c.diskTime != nil {
		delete(d.c.unsynced, d.AppDisk)
		_ = testkit.Sleep(ctx, d.c.diskTime(d.AppDisk, bytes))
	}
	return d.AppDisk.Sync(ctx, name)
}

// ownStorage hides all that the files can do beyond storage.Log.
type ownStorage struct {
	storage.Storage
	syncTime *time.Duration
}

type ownLog struct {
	storage.Log
	syncTime *time.Duration
}

func (l ownLog) Sync(ctx context.Context) error {
	if *l.syncTime > 0 {
		_ = testkit.Sleep(ctx, *l.syncTime)
	}
	return l.Log.Sync(ctx)
}

func (s ownStorage) Open(ctx context.Context, h topic.Host, key topic.Key, newID topic.ID) (storage.Log, error) {
	log, err := s.Storage.Open(ctx, h, key, newID)
	return ownLog{log, s.syncTime}, err
}

func simulate(t *testing.T, s testkit.Scenario, script func(c *cluster)) {
	t.Helper()
	testkit.Run(t, scripted(s, script))
}

// scripted completes a scenario, so that it starts a cluster and runs the script.
func scripted(s testkit.Scenario, script func(c *cluster)) testkit.Scenario {
	var c *cluster
	syncTime := new(time.Duration)
	files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return countingDisk{c.Node(int(h.Node)).AppDisk(), c} })
	s.For, s.Kinds = time.Millisecond, []ringactor.Kind{topiclog.Topics("*s", files), topiclog.Topics("own", ownStorage{files, syncTime})}
	configure := s.Configure
	s.Configure = func(id int, cfg *node.Config) {
		cfg.Raft.Profile = ""
		if configure != nil {
			configure(id, cfg)
		}
	}
	s.Setup = func(w *testkit.World) {
		c = &cluster{World: w, ownSyncTime: syncTime, clients: map[*node.Node]*topiclog.Client{}, unsynced: map[*testkit.AppDisk]int{}}
		w.AwaitLeader(time.Minute)
		w.RunFor(5 * time.Second)
		running := errors.New("it is still running")
		w.Go("script", func(ctx context.Context) {
			c.ctx = ctx
			script(c)
			running = nil
		})
		w.Await("the script ends", time.Hour, func(testkit.View) error { return running })
	}
	return s
}

func (c *cluster) check(ok bool, format string, args ...any) {
	c.Require("the test holds", ok, format, args...)
}

func (c *cluster) must(err error)        { c.check(err == nil, "%v", err) }
func (c *cluster) sleep(d time.Duration) { _ = testkit.Sleep(c.ctx, d) }

// now changes the world, which a task may not do itself.
func (c *cluster) now(change func()) {
	c.After(0, change)
	c.sleep(time.Millisecond)
}

func (c *cluster) await(what string, limit time.Duration, holds func() bool) {
	for until := c.Now() + limit; !holds() && c.ctx.Err() == nil; c.sleep(20 * time.Millisecond) {
		if c.Now() > until {
			c.check(false, "%s: not within %v", what, limit)
			return
		}
	}
}

func (c *cluster) logs(n *testkit.Node) *topiclog.Client {
	if c.clients[n.Running()] == nil {
		c.clients[n.Running()] = topiclog.NewClient(n.Running())
	}
	return c.clients[n.Running()]
}

func (c *cluster) topics() *topic.Client {
	return c.Nodes()[slices.IndexFunc(c.Nodes(), (*testkit.Node).Up)].Running().Topics()
}

func (c *cluster) create(name string, cfg topic.Config) {
	c.must(c.topics().Create(c.ctx, name, cfg))
	c.awaitInSync(name, time.Minute)
}

func (c *cluster) isInSync(name string) bool {
	all := slices.Collect(c.View().Table().PartitionsOf(name))
	return len(all) > 0 && !slices.ContainsFunc(all, func(p *metadata.Partition) bool {
		return p.Leader == 0 || len(p.Isr) < len(p.Replicas) || len(p.Unconfirmed) > 0
	})
}

func (c *cluster) awaitInSync(name string, limit time.Duration) {
	c.await(name+" is in sync", limit, func() bool { return c.isInSync(name) })
}

func (c *cluster) leader(name string) *testkit.Node {
	return c.Node(int(c.View().Table().Partition(name, 0).Leader))
}

func (c *cluster) follower(name string) *testkit.Node { return c.NodesWithout(c.leader(name))[0] }

func (c *cluster) restart(nodes ...*testkit.Node) {
	joined := 0
	c.now(func() {
		for _, n := range nodes {
			n.Restart()
			n.Go("joined", func(context.Context, *node.Node) error { joined++; return nil })
		}
	})
	c.await("the nodes have joined", time.Minute, func() bool { return joined == len(nodes) })
}

func texts(events ...string) (all [][]byte) {
	for _, event := range events {
		all = append(all, []byte(event))
	}
	return all
}

// append writes to the first partition.
func (c *cluster) append(n *testkit.Node, name string, events ...string) topiclog.Cursor {
	at, err := c.logs(n).Append(c.ctx, name, 0, texts(events...)...)
	c.must(err)
	return at
}

// read returns the first partition's events from a cursor up to the present end, and the cursor after them.
func (c *cluster) read(n *testkit.Node, name string, from topiclog.Cursor) (events []string, next topiclog.Cursor, _ error) {
	for event, err := range c.logs(n).Read(c.ctx, name, 0, from) {
		if err != nil {
			return events, next, err
		}
		if events, next = append(events, string(event.Data)), event.Next; event.Behind == 0 {
			break
		}
	}
	return events, next, nil
}

func (c *cluster) expect(n *testkit.Node, name string, from topiclog.Cursor, want ...string) topiclog.Cursor {
	got, next, err := c.read(n, name, from)
	c.check(err == nil && slices.Equal(got, want), "%s has %.20q from %v, want %.20q; error %v", name, got, from, want, err)
	return next
}

// expectLost returns where the reader can go on.
func (c *cluster) expectLost(n *testkit.Node, name string, from topiclog.Cursor, offset uint64) topiclog.Cursor {
	got, _, err := c.read(n, name, from)
	lost, ok := errors.AsType[*topiclog.LostError](err)
	if !ok || len(got) > 0 || lost.Next.Offset != offset || !errors.Is(err, ringactor.ErrCursorLost) {
		c.check(false, "reading %s from %v gives %.20q and %v (%+v), want a lost cursor that goes on at offset %d", name, from, got, err, lost, offset)
		return from
	}
	return lost.Next
}

func numbered(i, size int) string {
	number := strconv.Itoa(i)
	return number + strings.Repeat(" ", max(0, size-len(number)))
}

// within starts a task on a node whose context has a deadline.
func (c *cluster) within(n *testkit.Node, d time.Duration, task func(ctx context.Context, cancel func())) {
	n.System().Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, starts := ctx.Message().(*actor.Started); starts {
			var cancel func()
			cancel = actors.Go(ctx, d, func(ctx context.Context) { task(ctx, cancel) })
		}
	}))
}

// call runs such a task, and waits for it.
func (c *cluster) call(n *testkit.Node, d time.Duration, task func(ctx context.Context)) {
	done := false
	c.within(n, d, func(ctx context.Context, _ func()) { task(ctx); done = true })
	c.await("the call ends", d+time.Second, func() bool { return done })
}

func (c *cluster) elect(name string, n *testkit.Node) {
	c.must(c.topics().Elect(c.ctx, name, 0, topic.Election{Node: n.NodeID()}))
	c.await("the chosen node leads", time.Minute, func() bool { return c.View().Table().Partition(name, 0).Leader == n.NodeID() })
}

func (c *cluster) set(name, key, value string) {
	c.must(c.topics().Update(c.ctx, name, topic.Update{Settings: &topic.SettingsChange{Set: map[string]string{key: value}}}))
}

func (c *cluster) crash(nodes ...*testkit.Node) {
	c.now(func() {
		for _, n := range nodes {
			n.Crash(testkit.KeepPageCache)
		}
	})
}

// setLinks sets the bits that each link carries in a second, and its delay in one direction.
func (c *cluster) setLinks(bits int, delay time.Duration) {
	model := c.Net().Model()
	model.Bandwidth, model.Latency = bits/8, testkit.Dist{Min: delay}
	c.now(func() { c.Net().SetModel(model) })
}

// traffic returns a function that tells how many bytes the nodes have sent each other since this call.
func (c *cluster) traffic() func() int {
	before := c.Net().SentBytes()
	return func() int { return c.Net().SentBytes() - before }
}

// appendMany appends single events of 1 KiB, and returns them.
func (c *cluster) appendMany(name string, count int) (events []string) {
	for i := range count {
		events = append(events, label(i)+strings.Repeat(" ", 1024-len(label(i))))
		c.append(c.leader(name), name, events[i])
	}
	return events
}

func label(i int) string { return "<event " + strconv.Itoa(i) + ">" }
