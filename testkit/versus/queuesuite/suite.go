// Package queuesuite measures consumer.Queue beside a work queue of NATS JetStream.
//
// Each round starts three servers as processes, and the workers run inside them. A worker appends a line to a file for each
// job that has ended, so the suite also learns of the jobs of a server that it has killed.
package queuesuite

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/jobs"
	"github.com/hupe1980/rivven-cluster/testkit/versus/localnodes"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	rivven, natsSystem = "rivven", "nats"
	servers            = 3
	roundTimeout       = 5 * time.Minute
	// backlogJobs is the size of the backlog for each second of a round.
	backlogJobs = 15_000
)

// A load is what the servers of a case do.
type load struct {
	Partitions, WorkersPerServer int
	JobTime                      time.Duration
	// Prefetches lets JetStream's client buffer jobs, which is quicker unless they are slow.
	Prefetches bool
}

// Suite returns the suite "queue".
func Suite() runner.Suite {
	s := runner.Suite{Name: "queue", Process: runner.Jobs(serve), Systems: []runner.System{
		{Name: rivven, Settings: "consumer.Queue with its defaults but for Workers: 3 replicas, a sync of each write, mutual TLS"},
		{
			Name: natsSystem, Modules: []string{"github.com/nats-io/nats-server/v2", "github.com/nats-io/nats.go"},
			Settings: "a work queue on files with 3 replicas and SyncAlways, without TLS; one durable pull consumer with our lock and our limit " +
				"of open jobs; acknowledgements aren't awaited",
		},
	}}
	add := func(name, unit string, rounds int, l load, do func(*round) (runner.Sample, error), limits ...runner.Limit) {
		measure := func(ctx context.Context, r runner.Round) (runner.Sample, error) { return l.measure(ctx, r, do) }
		c := runner.Case{Name: name, Unit: unit, Slow: rounds > 0, Limits: limits, LoopbackOnly: true}
		c.Measure = runner.Each(measure, rivven, natsSystem)
		if rounds > 0 {
			c.Rounds = func() int { return rounds }
		}
		s.Cases = append(s.Cases, c)
	}
	few := load{Partitions: 3, WorkersPerServer: jobs.Workers / servers}
	slow, killed := few, few
	slow.JobTime, killed.JobTime = jobs.SlowTime, jobs.KillTime
	add("backlog", "1/s", 0, load{Partitions: 3, WorkersPerServer: 256, Prefetches: true}, (*round).workOff)
	add("single", "1/s", 0, few, (*round).workOff)
	add("slow", "s", 3, slow, (*round).workSlowly, jobs.SlowLimit)
	add("held", "count", 1, load{Partitions: 1, WorkersPerServer: 16}, (*round).holdOne, jobs.HeldLimit)
	add("kill", "ms", 3, killed, (*round).kill, jobs.KillLimit)
	add("idle", "% of a core", 1, load{Partitions: jobs.Crowd, WorkersPerServer: jobs.Crowd/servers + 1}, (*round).idle)
	return s
}

// round is three running servers.
type round struct {
	runner.Round
	load
	jobs.Tally
	ctx     context.Context
	servers []*runner.Process
	// added counts the jobs so far, whose numbers are their ids.
	added int
}

func (l load) measure(ctx context.Context, settings runner.Round, do func(*round) (runner.Sample, error)) (sample runner.Sample, _ error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	dir, err := os.MkdirTemp("", "versus-queue")
	if err != nil {
		return sample, err
	}
	r := &round{Round: settings, load: l, ctx: ctx}
	defer func() {
		for _, p := range r.servers {
			_, _ = p.Kill(), p.Close() // they report the signal
		}
		_ = os.RemoveAll(dir)
	}()
	if err := r.start(dir); err != nil {
		return sample, err
	}
	return do(r)
}

// start returns once a job in each partition has ended.
func (r *round) start(dir string) error {
	configs, err := localnodes.Configs(dir, servers)
	if err != nil {
		return err
	}
	routes, err := runner.FreeAddresses("tcp", servers)
	if err != nil {
		return err
	}
	receipts, err := os.Create(filepath.Join(dir, "receipts"))
	if err != nil {
		return err
	}
	r.Reset()
	go r.follow(receipts)
	for _, cfg := range configs {
		p, err := runner.Start(r.ctx, r.Round, runner.Job(server{System: r.System, Node: cfg, Routes: routes, Receipts: receipts.Name(), Load: r.load}))
		if err != nil {
			return err
		}
		r.servers = append(r.servers, p)
	}
	if err := runner.Until(r.ctx, func() error { return r.askAll(prepare) }); err != nil {
		return err
	}
	count := max(r.Partitions, jobs.Workers)
	err = r.add(count)
	_, failure := r.Await(r.ctx, count)
	return cmp.Or(err, failure)
}

func (r *round) follow(receipts *os.File) {
	defer func() { _ = receipts.Close() }()
	line := ""
	for in := bufio.NewReader(receipts); r.ctx.Err() == nil; {
		part, err := in.ReadString('\n')
		line += part
		if err != nil {
			time.Sleep(5 * time.Millisecond)
			continue
		}
		var id, nanos int64
		if _, err := fmt.Sscan(line, &id, &nanos); err == nil { // otherwise the job is missed
			r.Add(uint64(id), int32(id%int64(r.Partitions)), time.Unix(0, nanos))
		}
		line = ""
	}
}

func ask(p *runner.Process, command string) error {
	answer, err := p.Ask(command)
	if answer != "" {
		return fmt.Errorf("%s: %s", command, answer)
	}
	return err
}

func (r *round) askAll(command string) error {
	return runner.Together(servers, func(i int) error { return ask(r.servers[i], command) })
}

// add resets the count, and returns once so many further jobs are stored.
func (r *round) add(count int) error {
	r.Reset()
	r.added += count
	return ask(r.servers[0], fmt.Sprintf("%s %d %d", produce, r.added-count, count))
}

// workOff returns the rate at which the workers work off a backlog.
func (r *round) workOff() (runner.Sample, error) {
	count := int(backlogJobs * r.For.Seconds())
	if !r.Prefetches {
		count /= 5
	}
	if err := cmp.Or(r.askAll(closeGate), r.add(count)); err != nil {
		return runner.Sample{}, err
	}
	began := time.Now()
	err := r.askAll(openGate)
	ended, failure := r.Await(r.ctx, count)
	return runner.Sample{Value: float64(count) / ended.Sub(began).Seconds()}, cmp.Or(err, failure)
}

func (r *round) workSlowly() (runner.Sample, error) {
	began := time.Now()
	err := r.add(jobs.SlowJobs)
	ended, failure := r.Await(r.ctx, jobs.SlowJobs)
	return runner.Sample{Value: ended.Sub(began).Seconds()}, cmp.Or(err, failure)
}

// holdOne returns how many other jobs end while the first is held.
func (r *round) holdOne() (runner.Sample, error) {
	held, cancel := context.WithTimeout(r.ctx, jobs.HoldTime)
	defer cancel()
	err := cmp.Or(r.askAll(fmt.Sprintf("%s %d", hold, r.added)), r.add(jobs.HeldJobs))
	_, _ = r.Await(held, jobs.HeldJobs-1) // the count says how far it has come
	return runner.Sample{Value: float64(r.Count())}, err
}

// kill ends the next server in each round. The figure leaves out the jobs that the server was running, which wait for their locks.
func (r *round) kill() (runner.Sample, error) {
	if err := r.add(jobs.KillJobs); err != nil {
		return runner.Sample{}, err
	}
	if _, err := r.Await(r.ctx, jobs.KillJobs/4); err != nil {
		return runner.Sample{}, err
	}
	err := r.servers[r.Number%servers].Kill()
	_, failure := r.Await(r.ctx, jobs.KillJobs-jobs.Workers)
	sample := r.Pause(r.System)
	_, lateFailure := r.Await(r.ctx, jobs.KillJobs)
	time.Sleep(time.Second) // for the repeats
	r.Pause(r.System + ", once the locks have ended,")
	return sample, cmp.Or(err, failure, lateFailure)
}

func (r *round) idle() (runner.Sample, error) {
	return jobs.Idle(r.System, []int{r.servers[0].ID(), r.servers[1].ID(), r.servers[2].ID()}, r.For, runner.CPU), nil
}
