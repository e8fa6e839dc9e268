package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

const (
	// jobsTopic gets transactions, and keyedTopic is compacted.
	jobsTopic, keyedTopic, lettersTopic = "jobs", "keyed", "letters"
	jobsPartitions                      = 3
	// workQueue and batchQueue read jobsTopic, and keyedQueue reads keyedTopic.
	workQueue, batchQueue, keyedQueue = "work", "batches", "latest"
	jobAttempts                       = 4
)

// jobEffects has the jobs that workQueue has done in each partition. A restore takes it back in time.
var (
	jobEffects = ringactor.Define[[]uint64]("job-effects")
	noteEffect = ringactor.Handle(jobEffects, "Note", func(_ *ringactor.Turn, done *[]uint64, offsets []uint64) ([]uint64, error) {
		*done = append(*done, offsets...)
		slices.Sort(*done)
		*done = slices.Compact(*done)
		return *done, nil
	})
)

// queueWorld is one seed of TestQueues. queues_workers_test.go has its workers, and queues_model_test.go what they were promised.
type queueWorld struct {
	w    *testkit.World
	rand *rand.Rand
	lock time.Duration
	// deadLetters is empty in the seeds whose dead records stay listed.
	deadLetters string
	restore     inside.Restore

	hasTopics, isOperating bool
	// orders has the records that producers have sent, by their contents.
	orders map[string]*jobOrder
	// fates has what has happened to the records that were delivered.
	fates    map[queuedRecord]*recordFate
	pausedAt map[*testkit.Node]time.Duration
	// sessions counts those of each member of batchQueue.
	sessions map[string]int
}

// jobOrder is a record as its producer knows it.
type jobOrder struct {
	nature jobNature
	// mayBeCommitted points to false until the commit of its transaction is sent.
	mayBeCommitted *bool
}

type jobNature int

const (
	plainJob  jobNature = iota
	flakyJob            // it fails now and then
	longJob             // it outlasts its lock
	poisonJob           // it always fails
	rejectedJob
)

// TestQueues runs queues in Go, and members that take batches as Kafka's share consumers do, through crashes, cuts, pauses and
// drains. Their topics have transactions and compaction, an operator retries dead records, and a third of the seeds end in a restore.
func TestQueues(t *testing.T) {
	var qw *queueWorld
	s := testkit.AppScenario(func(w *testkit.World) testkit.App {
		qw = &queueWorld{
			w: w, rand: w.Rand("queues"), orders: map[string]*jobOrder{}, fates: map[queuedRecord]*recordFate{},
			pausedAt: map[*testkit.Node]time.Duration{}, sessions: map[string]int{},
		}
		qw.lock = time.Duration(2+qw.rand.IntN(3)) * time.Second
		qw.deadLetters = []string{"", lettersTopic}[qw.rand.IntN(2)]
		options := []consumer.Option{
			consumer.Workers(1 + qw.rand.IntN(6)), consumer.Lock(qw.lock), consumer.Handover(time.Second),
			consumer.Attempts(jobAttempts), consumer.Backoff(50 * time.Millisecond), consumer.DeadLetters(qw.deadLetters),
		}
		files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return w.Node(int(h.Node)).AppDisk() })
		return testkit.App{
			Kinds: []ringactor.Kind{
				topiclog.Topics("*", files), jobEffects.With(ringactor.Partitions(3)),
				consumer.Queue(workQueue, jobsTopic, qw.work, options...),
				consumer.Queue(keyedQueue, keyedTopic, qw.workOnKeyed, options...),
				delivery.Kind(consumer.QueuePrefix + batchQueue),
			},
			Prepare: qw.prepare, Client: qw.awaitOperator, Clients: 1, Check: qw.check,
			Patience: 90 * time.Second, Allow: testkit.DeadLetters,
		}
	})
	s.Nodes, s.For = 4, 20*time.Second
	s.Chaos = testkit.Mixed
	s.Chaos.Drain, s.Chaos.Leave = 20*time.Second, 30*time.Second
	s.Configure = func(_ int, cfg *node.Config) { cfg.Raft.Profile = "" }
	s.Serve = func(ctx context.Context, n *node.Node) error { return qw.serve(ctx, n) }
	testkit.Run(t, s)
}

func (qw *queueWorld) pause(ctx context.Context, longest time.Duration) bool {
	return testkit.Sleep(ctx, time.Duration(qw.rand.Int64N(int64(longest)))) == nil
}

func (qw *queueWorld) hasFaults() bool { return !inside.Of(qw.w).FaultsOver() }

func (qw *queueWorld) prepare(ctx context.Context, c *testkit.Caller) error {
	topics, records := c.Node().Topics(), &topic.Settings{"log.records": "true"}
	batches := delivery.NewStore(c, consumer.QueuePrefix+batchQueue)
	err := errors.Join(
		topics.Create(ctx, jobsTopic, topic.Config{Partitions: jobsPartitions, Settings: records}),
		topics.Create(ctx, lettersTopic, topic.Config{Partitions: 1, Settings: records}),
		topics.Create(ctx, keyedTopic, topic.Config{Partitions: 1, Settings: &topic.Settings{"log.compact": "true", "log.compact.max_lag": "1s"}}),
		batches.Configure(ctx, batchQueue, []delivery.Setting{{Name: "topic", Value: jobsTopic}}, nil), // so the kit waits for it
		batches.Subscribe(ctx, batchQueue, jobsTopic),
	)
	qw.hasTopics, qw.isOperating = true, true
	qw.w.After(0, func() {
		qw.w.Invariant("pauses are noted", qw.notePauses)
		qw.w.Go("operator", func(ctx context.Context) {
			for qw.hasFaults() && qw.pause(ctx, 2*time.Second) {
				qw.operate(ctx, c)
			}
			qw.isOperating = false
		})
	})
	if qw.rand.IntN(3) == 0 {
		qw.w.After(time.Duration(3+qw.rand.IntN(8))*time.Second, func() { qw.restore = inside.Of(qw.w).BackupNow() })
	}
	return err
}

func (qw *queueWorld) awaitOperator(ctx context.Context, _ *testkit.Caller) error {
	for qw.isOperating && qw.pause(ctx, time.Second) {
	}
	return nil
}

// operate ignores errors, because an election may be refused, and a retry may meet a fault.
func (qw *queueWorld) operate(ctx context.Context, c *testkit.Caller) {
	if qw.rand.IntN(2) == 0 {
		_ = c.Node().Topics().Elect(ctx, jobsTopic, qw.rand.Uint32N(jobsPartitions), topic.Election{Node: 1 + qw.rand.Uint64N(4)})
		return
	}
	name := []string{workQueue, batchQueue, keyedQueue}[qw.rand.IntN(3)]
	count, _ := consumer.Decide(ctx, c, name, consumer.Decision{Retry: true})
	qw.w.Sometimes("an operator retries dead records", count > 0)
}

// serve runs a producer and two members of batchQueue in each process.
func (qw *queueWorld) serve(ctx context.Context, n *node.Node) error {
	for !qw.hasTopics && qw.pause(ctx, time.Second) {
	}
	dispatcher := delivery.NewDispatcher(delivery.NewStore(n, consumer.QueuePrefix+batchQueue), delivery.Config{Rules: qw.batchRules})
	for i := 0; i < 2 && qw.hostOf(n) != nil; i++ {
		qw.hostOf(n).Go("member", func(ctx context.Context, n *node.Node) error {
			for qw.pause(ctx, time.Second) {
				qw.runSession(ctx, n, dispatcher)
			}
			return nil
		})
	}
	for qw.pause(ctx, 1500*time.Millisecond) && qw.hasFaults() {
		qw.appendPlain(ctx, n, []string{jobsTopic, keyedTopic}[qw.rand.IntN(2)])
		qw.transact(ctx, n)
	}
	return nil
}

// hostOf returns nil for a process that has ended.
func (qw *queueWorld) hostOf(n ringactor.Node) *testkit.Node {
	for _, host := range qw.w.Nodes() {
		if host.Up() && host.System() == n.System() {
			return host
		}
	}
	return nil
}

func (qw *queueWorld) newRecords(mayBeCommitted *bool) (records []topiclog.Record) {
	for range 1 + qw.rand.IntN(4) {
		order := &jobOrder{mayBeCommitted: mayBeCommitted}
		if luck := qw.rand.IntN(25); luck <= int(rejectedJob) {
			order.nature = jobNature(luck)
		}
		content := fmt.Sprint("job-", len(qw.orders))
		qw.orders[content] = order
		records = append(records, topiclog.Record{Key: fmt.Append(nil, qw.rand.IntN(6)), Data: []byte(content)})
	}
	return records
}

// appendPlain ignores its outcome, because the check goes by what the log has stored.
func (qw *queueWorld) appendPlain(ctx context.Context, n *node.Node, name string) {
	var partition uint32
	if name == jobsTopic {
		partition = qw.rand.Uint32N(jobsPartitions)
	}
	_, _, _ = topiclog.RawOf(topiclog.NewClient(n)).Append(ctx, name, partition, nil, 0, qw.newRecords(new(true)), nil)
}

// transact commits most of its transactions. It aborts some, and leaves others to their timeouts.
func (qw *queueWorld) transact(ctx context.Context, n *node.Node) {
	book, id := topiclog.LedgerOf(n.System()), fmt.Sprint("producer-", n.Config().ID)
	started, err := book.Init(ctx, &ledger.Init{Id: id, TimeoutMs: 3000})
	if err != nil {
		return
	}
	number, err := book.Join(ctx, &ledger.Join{Id: id, Identity: started.Identity, MayAdd: true, Topics: []string{jobsTopic}})
	commits := new(false)
	for i := 0; i < 2 && err == nil && qw.pause(ctx, 200*time.Millisecond); i++ {
		_, err = topiclog.RawOf(topiclog.NewClient(n)).AppendIn(ctx, number, jobsTopic, qw.rand.Uint32N(jobsPartitions), qw.newRecords(commits))
	}
	if luck := qw.rand.IntN(12); err == nil && luck > 0 {
		*commits = luck > 3
		_, err = book.End(ctx, &ledger.End{Id: id, Identity: started.Identity, Commit: *commits})
		qw.w.Sometimes("a transaction is aborted", err == nil && !*commits)
	}
}

// check doesn't wait for the queues before the restore, because the kit has.
func (qw *queueWorld) check(ctx context.Context, c *testkit.Caller) error {
	if err := qw.checkAll(ctx, c, true); err != nil || qw.restore == nil {
		return err
	}
	qw.w.After(0, func() {
		_, restored := qw.restore(1)
		qw.w.Sometimes("a backup is restored", restored)
		qw.forgetHolders()
		for _, n := range qw.w.Nodes() {
			n.Restart()
		}
	})
	hasCaughtUp := func(name string) bool {
		d, err := consumer.Describe(ctx, c, name)
		return err == nil && len(d.Partitions) > 0 && d.Lag == 0 && d.Unknown+d.Failing == 0
	}
	for testkit.Sleep(ctx, 5*time.Second) == nil && (!hasCaughtUp(workQueue) || !hasCaughtUp(batchQueue) || !hasCaughtUp(keyedQueue)) {
		// The ledger has forgotten the later transactions. If this fails, the next round repeats it.
		_, _ = topiclog.LedgerOf(c.System()).Decide(ctx, &ledger.Decide{Topic: jobsTopic})
	}
	return qw.checkAll(ctx, c, false)
}
