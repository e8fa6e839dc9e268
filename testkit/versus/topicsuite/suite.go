// Package topicsuite measures appends, reads and failovers of topics beside those of a NATS JetStream stream.
//
// For a failover, each round starts three servers as processes, and each server has a client inside. The suite kills or
// freezes one server, and takes the time until another has had a write acknowledged by every partition.
//
// For appends and reads, the callers are in a fourth process. See traffic.go.
package topicsuite

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/testkit/versus/localnodes"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	rivven, example, natsSystem = "rivven", "broker", "nats"
	natsCompressed, natsBatched = "nats-s2", "nats-batch"
	expiring                    = "rivven-retention"
	throughKafka                = "rivven-kafka"

	servers      = 3
	producers    = 64
	roundTimeout = 5 * time.Minute
)

var event = make([]byte, 100)

// Suite returns the suite "topic".
func Suite() runner.Suite {
	b := &bench{}
	s := runner.Suite{Name: "topic", HasTCP: true, Process: runner.Jobs(serve), Close: b.close, QuickFor: 500 * time.Millisecond, Systems: []runner.System{
		{Name: rivven, Settings: "the default settings: 3 replicas, a minimum of 2, synced on all that are in sync, mutual TLS; topics of up to 100 partitions, but one for keyed events; " +
			"topiclog with its files; log.compression=s2 for JSON"},
		{Name: expiring, Settings: "the same with log.max_age=8s, only for the cases of the retention"},
		{Name: throughKafka, Modules: []string{"github.com/twmb/franz-go"}, Settings: "the same servers with kafka.bind_address, without TLS as on any loopback address; " +
			"franz-go with its defaults, which are idempotence and Snappy, and a consumer group that commits once a second"},
		{Name: example, Settings: "node/examples/broker with the same settings, only for append and read; its callers keep less than its limit of 16 MiB in flight"},
		{Name: natsSystem, Modules: []string{"github.com/nats-io/nats-server/v2", "github.com/nats-io/nats.go"},
			Settings: "a stream on files with 3 replicas; SyncAlways; default timers; " +
				"append and read: mutual TLS on all connections, a subject for each partition, a batch as one message, no message ids, " +
				"a connection to the stream's leader, and direct gets of up to 1 MiB, which only that server answers; " +
				"the other cases: no TLS, and a publish is repeated after 250 ms without an answer"},
		{Name: natsCompressed, Settings: "the same, only for JSON, with callers that compress each message with S2"},
		{Name: natsBatched, Settings: "as nats, only for keyed events, with fast batch publishing in place of PublishAsync"},
	}}
	s.AtDistance = "the callers are in a fourth place; the failovers are left out"
	add := func(name string, f failover, atMostMs float64) {
		c := runner.Case{Name: name, Unit: "ms", Measure: runner.Each(f.measure, rivven), Slow: f.partitions > 1000, LoopbackOnly: true}
		if f.partitions == 1 {
			c.Measure[natsSystem], c.Limits = f.measure, []runner.Limit{{AtMost: atMostMs}}
		}
		s.Cases = append(s.Cases, c)
	}
	add("kill/leader", failover{partitions: 1}, 2000)
	add("kill/controller", failover{partitions: 1, controller: true}, 2000)
	add("cut/leader", failover{partitions: 1, silent: true}, 8000)
	add("cut/controller", failover{partitions: 1, silent: true, controller: true}, 8000)
	add("partitions/1k", failover{partitions: 1000}, 0)
	add("partitions/10k", failover{partitions: 10_000}, 0)
	s.Cases = append(s.Cases, b.cases()...)
	return s
}

// failover is a case. The server that fails leads the first partition, and its share of the others.
type failover struct {
	partitions int
	silent     bool // it is frozen, not killed
	controller bool // it also leads the metadata
}

func (f failover) measure(ctx context.Context, r runner.Round) (sample runner.Sample, _ error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	dir, err := os.MkdirTemp("", "versus-topic")
	if err != nil {
		return sample, err
	}
	all, err := f.start(ctx, r, dir)
	defer func() {
		for _, p := range all {
			_, _ = p.Kill(), p.Close() // they report the signal
		}
		_ = os.RemoveAll(dir)
	}()
	if err != nil {
		return sample, err
	}
	victim, err := f.prepare(ctx, all)
	if err != nil {
		return sample, err
	}
	fail := all[victim].Kill
	if f.silent {
		fail = all[victim].Freeze
	}
	survivors := slices.Delete(slices.Clone(all), victim, victim+1)
	sample.Memory = runner.WatchMemory([]int{survivors[0].ID(), survivors[1].ID()}, func() {
		began := time.Now()
		err = fail()
		time.Sleep(10 * time.Millisecond) // for the signal to take effect
		err = errors.Join(err, ask(survivors[r.Number%2], write))
		sample.Value = time.Since(began).Seconds() * 1000
	})
	return sample, err
}

func (f failover) start(ctx context.Context, r runner.Round, dir string) (all []*runner.Process, _ error) {
	configs, err := localnodes.Configs(dir, servers)
	if err != nil {
		return nil, err
	}
	localnodes.SetTCP(configs, r.TCP)
	routes, err := runner.FreeAddresses("tcp", servers)
	if err != nil {
		return nil, err
	}
	for _, cfg := range configs {
		p, err := runner.Start(ctx, r, runner.Job(job{System: r.System, Node: cfg, Routes: routes, Partitions: f.partitions}))
		if err != nil {
			return all, err
		}
		all = append(all, p)
	}
	return all, runner.Until(ctx, func() error { return ask(all[0], create) })
}

// prepare returns a server that has the roles of the case, once all replicas are in sync.
func (f failover) prepare(ctx context.Context, all []*runner.Process) (victim int, err error) {
	fits := func(p *runner.Process) bool { return (ask(p, control) == nil) == f.controller }
	if err := ask(all[0], write); err != nil {
		return 0, err
	}
	err = runner.Until(ctx, func() error {
		if victim = slices.IndexFunc(all, fits); victim < 0 {
			return errors.New("the metadata has no leader")
		}
		if err := ask(all[victim], lead); err != nil {
			return err
		}
		time.Sleep(time.Second + rand.N(time.Second)) // so that the failure comes at any point between two heartbeats
		if !fits(all[victim]) {
			return errors.New("the metadata has another leader")
		}
		return ask(all[victim], lead)
	})
	return victim, err
}

// The commands of a server. It answers with an empty line, or with an error.
const create, control, lead, write = "create", "control", "lead", "write"

// countSyncs is a command that only our servers know. They answer with the number of their logs' syncs.
const countSyncs = "syncs"

func ask(p *runner.Process, command string) error {
	answer, err := p.Ask(command)
	if answer != "" {
		return fmt.Errorf("%s: %s", command, answer)
	}
	return err
}

type job struct {
	System     string
	Node       node.Config // NATS uses only its id and its directory
	Routes     []string    // of NATS
	Partitions int

	// Traffic is nil for a failover, which needs none of the further fields.
	Traffic *traffic
	Dir     string   // with the certificates
	Ports   []string // for the clients of NATS
	Servers []int    // their processes, which only the callers' process is told
}

func (j job) isNATS() bool { return strings.HasPrefix(j.System, natsSystem) }

// broker is one server of either system.
type broker interface {
	create(ctx context.Context) error
	// control fails unless the server leads the metadata.
	control(ctx context.Context) error
	// lead fails unless all replicas are in sync and the server leads the first partition, which it asks for.
	lead(ctx context.Context) error
	// write returns once each partition has acknowledged an event.
	write(ctx context.Context) error
}

func serve(ctx context.Context, j job) error {
	if j.Servers != nil {
		return call(ctx, j)
	}
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	start := startRivven
	if j.isNATS() {
		start = startNATS
	}
	b, err := start(ctx, j)
	if err != nil {
		return err
	}
	commands := map[string]func(context.Context) error{create: b.create, control: b.control, lead: b.lead, write: b.write}
	for in := bufio.NewScanner(os.Stdin); in.Scan(); fmt.Println() {
		if own, ok := b.(*rivvenBroker); ok && in.Text() == countSyncs {
			fmt.Print(own.syncs())
		} else if err := commands[in.Text()](ctx); err != nil {
			fmt.Printf("%.500q", err)
		}
	}
	return nil
}
