// Package kafkasuite runs the same client, franz-go, against rivven-node and against Apache Kafka.
//
// Each system has three servers, which keep running through all cases, because Java takes minutes to warm up. The
// clients run in this process.
package kafkasuite

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	rivven       = "rivven"
	syncingKafka = "kafka-sync"
	defaultKafka = "kafka"
	fastKafka    = "kafka-fast"
)

// A workload is what the clients do with one topic.
type workload struct {
	name       string
	partitions int
	// isRandom replaces the JSON by bytes that don't compress, and isSmall cuts a value to smallBytes.
	isRandom, isSmall bool
	codec             kgo.CompressionCodec
	// batchBytes limits a batch before compression. 0 means the client's default, which is about 1 MB.
	batchBytes int32
	linger     time.Duration
	// isCold means that the topic gets no record before the first round.
	isCold bool
	// open is how many records may be without an answer, and run how many in a row go to the same partition.
	open, run int
	// groups is the number of consumer groups that read along.
	groups int
	// backlogMiB is what the topic is filled with before the first round.
	backlogMiB int
	// hasZones puts each of our nodes into a zone of its own, and hasRack tells the consumer that it is in the first.
	hasZones, hasRack bool
	// isKeyed gives each record a key, and isImpatient gives the producer short timeouts.
	isKeyed, isImpatient bool
	// isTransactional gives each partition a transactional producer, which runs backlogTransactions before the first round.
	isTransactional, abortsATenth bool
	backlogTransactions           int64
	// hasShortBackoff lets a producer repeat at once a request that has come before Kafka has finished the last transaction.
	hasShortBackoff bool
	// emptyProducers is the number of producers whose transactions have no records. If emptyTransactions is set, a round
	// lasts until they have run that many.
	emptyProducers    int
	emptyTransactions int64
	sharing
}

const (
	smallBytes = 100
	// fullBatch is about the number of records in a batch of the default size, and smallBatch in one of 16 KiB.
	fullBatch     = 960
	smallBatch    = 15
	defaultLinger = 10 * time.Millisecond
)

var (
	oneCaller     = workload{name: "one", partitions: 1, open: 1, run: 1}
	smallBatches  = workload{name: "batches", partitions: 16, codec: kgo.Lz4Compression(), batchBytes: 16 << 10, linger: defaultLinger, open: 2000, run: 1}
	largeBatches  = workload{name: "large", partitions: 16, isRandom: true, linger: defaultLinger, open: 16_000, run: fullBatch}
	compressed    = workload{name: "compressed", partitions: 16, codec: kgo.Lz4Compression(), linger: defaultLinger, open: 16_000, run: fullBatch}
	backlog       = workload{name: "backlog", partitions: 16, codec: kgo.ZstdCompression(), linger: time.Second, open: 32_000, backlogMiB: 256}
	randomBacklog = workload{name: "backlog/random", partitions: 16, isRandom: true, linger: time.Second, open: 32_000, backlogMiB: 128}
	threeGroups   = workload{name: "groups", partitions: 16, isSmall: true, codec: kgo.Lz4Compression(), linger: defaultLinger, open: 16_000, run: 1, groups: 3}
	keyed         = workload{name: "keyed", partitions: 16, isKeyed: true, codec: kgo.Lz4Compression(), open: 16_000, groups: 1}
	manyLogs      = workload{name: "partitions", partitions: 1000, codec: kgo.Lz4Compression(), linger: defaultLinger, open: 16_000, run: 1}
	failover      = workload{name: "failover", partitions: 16, open: 16, isImpatient: true}

	zonedBacklog = workload{
		name: "backlog/240", partitions: 240, isRandom: true, linger: time.Second, open: 32_000, backlogMiB: 128,
		hasZones: true,
	}

	randomBatches = smallBatches.random()
	spreadBatches = smallBatches.spreadOver(1000)
	widestBatches = smallBatches.spreadOver(3000)
	spreadRandom  = randomBatches.spreadOver(1000)
	widestRandom  = randomBatches.spreadOver(3000)

	oneTransactor    = workload{name: "transactions/1", partitions: 1, isSmall: true, open: 1, isTransactional: true}
	tunedTransactor  = workload{name: "transactions/1/tuned", partitions: 1, isSmall: true, open: 1, isTransactional: true, hasShortBackoff: true}
	manyTransactors  = workload{name: "transactions/16", partitions: 16, isSmall: true, open: 16, isTransactional: true}
	committedBacklog = workload{name: "transactions/read", partitions: 16, isSmall: true, open: 16, isTransactional: true, abortsATenth: true, backlogTransactions: 1000}
	ledgerRate       = workload{name: "ledger/rate", partitions: 1, open: 1, emptyProducers: 128}
	ledgerSize       = workload{name: "ledger/size", partitions: 1, open: 1, emptyProducers: 128, abortsATenth: true, emptyTransactions: 1_000_000}
)

// spreadOver fills one batch after the other, as Kafka's sticky partitioner does, so that they keep their size.
func (w workload) spreadOver(partitions int) workload {
	w.name += fmt.Sprintf("/%dk", partitions/1000)
	w.partitions = partitions
	w.run = smallBatch
	w.open = 16_000
	return w
}

func (w workload) withRack() workload {
	w.name += "/rack"
	w.hasRack = true
	return w
}

func (w workload) random() workload {
	w.name += "/random"
	w.isRandom = true
	w.codec = kgo.NoCompression()
	return w
}

var limits = map[string][]runner.Limit{
	"backlog/tls":   {{Against: syncingKafka, AtLeast: 1.2}, {Against: defaultKafka, AtLeast: 1.2}},
	"backlog/bytes": {{AtMost: 1.05}},

	"sparse/3k": {{Against: syncingKafka, AtMost: 0.5}},
	"burst/3k":  {{Against: syncingKafka, AtMost: 0.5}},

	"batches/random/allocated": {{AtMost: 3}},
	"large/allocated":          {{AtMost: 3}},
	"backlog/random/allocated": {{AtMost: 0.5}},

	"transactions/1":          {{Against: defaultKafka, AtLeast: 2}},
	"transactions/16":         {{Against: defaultKafka, AtLeast: 2}},
	"transactions/read/ratio": {{AtLeast: 0.8}},
	"ledger/size":             {{AtMost: 10}},
}

// Suite returns the suite "kafka".
func Suite() runner.Suite {
	b := &bench{failures: 5}
	systems := []runner.System{{
		Name: rivven, Modules: []string{"github.com/twmb/franz-go"},
		Settings: "three processes of rivven-node with the defaults: a sync of each write, and TLS between replicas",
	}}
	peers, isInstalled := kafkaSystems()
	measured := []string{rivven}
	if isInstalled {
		measured = append(measured, syncingKafka, defaultKafka, fastKafka)
	}
	return runner.Suite{
		Name: "kafka", Systems: append(systems, peers...), Cases: b.cases(measured), Flags: b.addFlags, Close: b.close,
		RunsNodes: true, HasTCP: true,
		AtDistance: "only the nodes are apart: the clients reach each of them without delay",
	}
}

func (b *bench) addFlags(flags *flag.FlagSet) {
	flags.StringVar(&b.node, "node", "", "the build of rivven-node to measure; by default that of this tree is built")
	flags.DurationVar(&b.warmUp, "warm-up", 0, "how long each Kafka is kept busy before its first round; 0 means 4m, and 5s with -quick")
	flags.Func("failures", "the rounds of the cases cut and kill (default 5)", func(text string) (err error) {
		b.failures, err = strconv.Atoi(text)
		if err != nil || b.failures < 1 {
			return errors.New("want a number of at least 1")
		}
		return nil
	})
}

// cases ends with the failures, because a Kafka that was restarted is no longer warm.
func (b *bench) cases(systems []string) (cases []runner.Case) {
	once := func() int { return 1 }
	add := func(c runner.Case, s setup, do round) {
		measure := func(ctx context.Context, r runner.Round) (runner.Sample, error) { return b.measure(ctx, r, s, do) }
		c.Measure = runner.Each(measure, systems...)
		if s.workload != failover && s.workload != tunedTransactor {
			delete(c.Measure, fastKafka)
		}
		// Kafka has no ledger, and no heap of Go's. With zones, we are compared with ourselves.
		if s.emptyProducers > 0 || strings.HasSuffix(c.Name, "/allocated") || s.hasZones {
			maps.DeleteFunc(c.Measure, func(system string, _ runner.Measure) bool { return system != rivven })
		}
		c.Limits = limits[c.Name]
		cases = append(cases, c)
	}
	for _, w := range []workload{oneCaller, smallBatches, largeBatches, compressed, backlog, randomBacklog, threeGroups, keyed, manyLogs} {
		c := runner.Case{Name: w.name, Unit: "1/s", Per: "1,000 records", Slow: w == manyLogs}
		if w.isKeyed {
			c.Unit = "ms"
		}
		add(c, setup{workload: w}, w.round())
		if w == backlog {
			add(runner.Case{Name: "backlog/bytes", Unit: "count", Rounds: once}, setup{workload: w}, (*session).compareBytes)
		}
		c.Name += "/tls"
		c.Slow = w != backlog
		add(c, setup{workload: w, hasTLS: true}, w.round())
	}
	for _, w := range []workload{randomBatches, spreadBatches, widestBatches, spreadRandom, widestRandom} {
		add(runner.Case{Name: w.name, Unit: "1/s", Per: "1,000 records", Slow: true}, setup{workload: w}, w.round())
	}
	for _, w := range []workload{zonedBacklog, zonedBacklog.withRack()} {
		add(runner.Case{Name: w.name, Unit: "1/s", Per: "1,000 records", Slow: true}, setup{workload: w}, w.round())
	}
	for _, w := range []workload{sparseFew, sparseMany} {
		add(runner.Case{Name: w.name, Unit: "ms", Per: "1,000 records", Slow: true}, setup{workload: w}, (*session).drip)
	}
	add(runner.Case{Name: idleMany.name, Unit: "ms", Per: "1,000 records", Slow: true}, setup{workload: idleMany}, (*session).burst)
	for _, w := range []workload{randomBatches, largeBatches, randomBacklog} {
		add(runner.Case{Name: w.name + "/allocated", Unit: "count", Slow: true}, setup{workload: w}, (*session).countAllocations)
	}
	for _, w := range []workload{oneTransactor, tunedTransactor, manyTransactors, committedBacklog} {
		add(runner.Case{Name: w.name, Unit: "1/s", Per: "1,000 transactions", Slow: w == committedBacklog}, setup{workload: w}, w.round())
	}
	add(runner.Case{Name: "transactions/read/ratio", Unit: "count", Slow: true}, setup{workload: committedBacklog}, (*session).compareIsolations)
	add(runner.Case{Name: ledgerRate.name, Unit: "1/s", Per: "1,000 transactions", Slow: true}, setup{workload: ledgerRate}, ledgerRate.round())
	add(runner.Case{Name: ledgerSize.name, Unit: "MB", Slow: true, Rounds: once}, setup{workload: ledgerSize}, (*session).growLedger)
	cases = append(cases, b.crowdCases(systems)...)
	cases = append(cases, b.queueCases(systems)...)
	failures := func() int { return b.failures }
	add(runner.Case{Name: "cut", Unit: "ms", Slow: true, Rounds: failures}, setup{workload: failover}, (*session).cut)
	add(runner.Case{Name: "kill", Unit: "ms", Slow: true, Rounds: failures}, setup{workload: failover}, (*session).kill)
	for i := range cases {
		cases[i].LoopbackOnly = !strings.HasPrefix(cases[i].Name, zonedBacklog.name)
	}
	return cases
}

func (w workload) round() round {
	switch {
	case w == queueBacklog || w == queueSingle:
		return (*session).workOff
	case w.workers > 0:
		return (*session).awaitHeartbeats
	case w.emptyProducers > 0:
		return (*session).commitEmpty
	case w.backlogTransactions > 0:
		return (*session).readCommitted
	case w.isTransactional:
		return (*session).commit
	case w.backlogMiB > 0:
		return (*session).readBacklog
	case w.isKeyed:
		return (*session).trickle
	}
	return (*session).flood
}
