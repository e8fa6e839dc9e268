package topicsuite

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/localnodes"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// traffic is a case in which callers append or read.
type traffic struct {
	Reads      bool
	Callers    int
	Batch      int // events
	Partitions int
	// Produces means that the caller doesn't wait for its answers, and Consumes that the system runs the readers.
	Produces, Consumes bool
	// JSON replaces the random bytes, and Local puts a replica into the callers' process.
	JSON, Local bool
	// Remote moves the consumers from the servers into the callers' process.
	Remote bool
	// Keyed spreads single events over the partitions, with a consumer behind them. Steady sends them at steadyRate.
	Keyed, Steady bool
	// CommitEvery is how often that consumer stores its progress. 0 means after each page.
	CommitEvery time.Duration
	// Deep lets the producer of keyed events have deepPending of them without an answer.
	Deep bool
	// Retention compares our logs with and without a retention that has reached its limit.
	Retention bool
}

// pending returns how many events a producer may have without an answer.
func (t traffic) pending() int {
	if t.Deep {
		return deepPending
	}
	return maxPending
}

func (t traffic) consumesInServers() bool { return (t.Keyed || t.Consumes) && !t.Remote }

// hasStreams reports whether JetStream gets a stream for each partition.
func (t traffic) hasStreams() bool { return t.Partitions == 100 }

func (t traffic) name() string {
	name := fmt.Sprintf("append/%dx%d", t.Callers, t.Batch)
	switch {
	case t.Produces:
		return "produce/1"
	case t.Keyed:
		return t.keyedName()
	case t.Remote:
		return fmt.Sprint("consume/", t.Partitions, "/remote")
	case t.Consumes:
		return fmt.Sprint("consume/", t.Partitions)
	case t.Reads:
		name = strings.Replace(name, "append", "read", 1)
	}
	name += map[int]string{100: "/100", 1000: "/1k"}[t.Partitions]
	switch {
	case t.JSON:
		name += "/json"
	case t.Local:
		name += "/local"
	}
	return name
}

func (t traffic) batchBytes() int { return t.Batch * eventBytes }

// bench keeps the systems of one case running from one round to the next.
type bench struct {
	traffic traffic
	running map[build]*deployment
}

type build struct {
	system, program string
	hasTCP          bool
}

// aims has the multiples of JetStream's rates that we want. Other cases with 64 producers aim at 1.
var aims = map[string]float64{
	"append/64x64/json": 1.3, "append/1x512/json": 1.3, "append/64x1": 1.3, "read/1x64/json": 1.2, "read/1x64/local": 4,
	"produce/1": 1.5, "consume/16": 2,
}

func (b *bench) cases() (cases []runner.Case) {
	add := func(t traffic, quick bool) {
		measure := func(ctx context.Context, r runner.Round) (runner.Sample, error) { return b.measure(ctx, r, t) }
		c := runner.Case{Name: t.name(), Unit: "MiB/s", Per: "MiB", Measure: runner.Each(measure, rivven, natsSystem), Slow: !quick}
		switch {
		case t.JSON:
			c.Measure[natsCompressed] = measure
		case t.Local, t.Produces, t.Consumes, t.hasStreams():
		case t.Reads:
			c.Measure[example] = measure
		default:
			c.Measure[example], c.Limits = measure, []runner.Limit{{Against: example, CPU: true, AtMost: 0.5}}
		}
		if aim, ok := aims[c.Name]; ok || !t.Reads && t.Callers > 1 {
			c.Limits = append(c.Limits, runner.Limit{Against: natsSystem, AtLeast: max(aim, 1)})
		}
		cases = append(cases, c)
	}
	for _, callers := range []int{1, 64} {
		for _, batch := range []int{1, 64, 512} {
			add(traffic{Callers: callers, Batch: batch, Partitions: 1}, callers == 64 && batch <= 64)
		}
	}
	for _, partitions := range []int{100, 1000} {
		add(traffic{Callers: 64, Batch: 1, Partitions: partitions}, false)
		add(traffic{Callers: 64, Batch: 64, Partitions: partitions}, false)
	}
	add(traffic{Callers: 1, Batch: 512, Partitions: 1, JSON: true}, false)
	add(traffic{Callers: 64, Batch: 64, Partitions: 1, JSON: true}, false)
	add(traffic{Callers: 64, Batch: 64, Partitions: 1000, JSON: true}, false)
	add(traffic{Reads: true, Callers: 1, Batch: 64, Partitions: 1}, true)
	add(traffic{Reads: true, Callers: 1, Batch: 64, Partitions: 1, JSON: true}, false)
	add(traffic{Reads: true, Callers: 1, Batch: 64, Partitions: 1, Local: true}, false)
	add(traffic{Reads: true, Callers: 64, Batch: 64, Partitions: 1000}, false)
	add(traffic{Produces: true, Callers: 1, Batch: 1, Partitions: 1}, false)
	add(traffic{Consumes: true, Callers: 16, Batch: 64, Partitions: 16}, false)
	add(traffic{Consumes: true, Callers: 16, Batch: 64, Partitions: 16, Remote: true}, false)
	return append(cases, b.keyedCases()...)
}

func (b *bench) measure(ctx context.Context, r runner.Round, t traffic) (sample runner.Sample, err error) {
	if t != b.traffic {
		b.close()
		b.traffic, b.running = t, map[build]*deployment{}
	}
	key := build{r.System, r.Program, r.TCP}
	d := b.running[key]
	defer func() {
		if err != nil { // the callers no longer know what the logs hold
			d.close()
			delete(b.running, key)
		}
	}()
	if d == nil {
		d = &deployment{}
		b.running[key] = d
		j, err := d.startServers(ctx, r, t)
		if err != nil {
			return sample, err
		}
		if d.callers, err = runner.Start(ctx, r, runner.Job(j)); err != nil {
			return sample, err
		}
	}
	run := d.round
	switch {
	case t.Keyed:
		run = d.keyedRound
	case t.Partitions >= 1000 && !t.Reads:
		run = d.warmRound
	}
	var res result
	memory := runner.WatchMemory(d.ids(), func() { res, err = run(r, t) })
	syscall.Sync() // or the next system would share the disk with what this one has put off
	res.Memory = memory
	return res.Sample, err
}

// result is the callers' answer for a round. A build of 0.8 sends only the sample.
type result struct {
	runner.Sample
	// Case exposes an older build, which ignores the fields of a job that it doesn't know and measures something else.
	Case string
	// Events is the number of keyed events.
	Events int
}

// warmRound first lets each of many partitions take some writes. Our logs begin to share their syncs only after those.
func (d *deployment) warmRound(r runner.Round, t traffic) (result, error) {
	warmUp := r
	warmUp.For *= 2
	if _, err := d.round(warmUp, t); err != nil {
		return result{}, err
	}
	return d.round(r, t)
}

func (d *deployment) round(r runner.Round, t traffic) (res result, _ error) {
	answer, err := d.callers.Ask(r.For.String())
	if err != nil {
		return res, fmt.Errorf("the callers: %w", err)
	}
	if err := json.Unmarshal([]byte(answer), &res); err != nil {
		return res, err
	}
	if (t.Keyed || t.Remote) && res.Case != t.name() {
		return res, fmt.Errorf("%s doesn't have this case", r.Program)
	}
	return res, nil
}

func (b *bench) close() {
	for _, d := range b.running {
		d.close()
	}
	*b = bench{}
}

// deployment is the processes of one system.
type deployment struct {
	dir     string
	servers []*runner.Process
	callers *runner.Process
}

// startServers returns the job of the callers, once the servers run.
func (d *deployment) startServers(ctx context.Context, r runner.Round, t traffic) (j job, err error) {
	if d.dir, err = os.MkdirTemp("", "versus-topic"); err != nil {
		return j, err
	}
	configs, err := localnodes.Configs(d.dir, servers+1)
	if err != nil {
		return j, err
	}
	localnodes.SetTCP(configs, r.TCP)
	addresses, err := runner.FreeAddresses("tcp", 2*servers)
	if err != nil {
		return j, err
	}
	j = job{System: r.System, Partitions: t.Partitions, Traffic: &t, Dir: d.dir, Routes: addresses[:servers], Ports: addresses[servers:]}
	for i := range configs {
		configs[i].Peers = configs[i].Peers[:servers]
	}
	processes := servers
	if t.Local && j.isNATS() {
		processes-- // the callers run the last server
	}
	for _, j.Node = range configs[:processes] {
		p, err := runner.Start(ctx, r, runner.Job(j))
		if err != nil {
			return j, err
		}
		d.servers = append(d.servers, p)
	}
	for _, p := range d.servers {
		if _, err := p.Ask(control); err != nil { // any answer shows that it runs
			return j, err
		}
	}
	j.Node, j.Servers = configs[processes], d.ids()
	return j, nil
}

func (d *deployment) ids() (ids []int) {
	for _, p := range d.servers {
		ids = append(ids, p.ID())
	}
	return ids
}

// close ignores errors, because a round has reported them.
func (d *deployment) close() {
	if d.callers != nil {
		_ = d.callers.Close()
	}
	for _, p := range d.servers {
		_ = p.Close()
	}
	_ = os.RemoveAll(d.dir)
}
