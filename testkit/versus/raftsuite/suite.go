package raftsuite

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/distance"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// Suite is the raft suite.
func Suite() runner.Suite {
	return runner.Suite{Name: "raft", HasTCP: true, Systems: systems(), Cases: cases(), Process: runner.Jobs(process), AtDistance: atDistance}
}

const atDistance = "the proposers are at the leader; between regions hashicorp has MaxRPCsInFlight 130; " +
	"failover, transfer and catchup are left out, because the peers' short timers are meant for loopback"

const own, hashicorp, etcd, dragon, floor, oneGroup = "rivven", "hashicorp", "etcd", "dragonboat", "floor", "rivven-one-group"

// fastProfile is this project with the election timeouts that the peers have for failover.
const fastProfile = "rivven-fast"

// The cases that are told apart by their whole name.
const (
	failoverAfterKill = "failover"
	failoverAfterCut  = "failover/cut"
	catchingUp        = "catchup/100MB"
	storingKeys       = "propose/1024/100k"
)

// dragonboatPeer is empty unless the build has the overlay in _dragonboat, as ../README.md describes.
var dragonboatPeer struct {
	systems    []runner.System
	open       func(context.Context, string, setup) (cluster, error)
	openMember func(context.Context, *member) (cluster, error)
}

func systems() []runner.System {
	return append([]runner.System{
		{Name: own, Settings: rivvenSettings, Modules: []string{"github.com/hupe1980/rivven-cluster", "go.etcd.io/raft/v3", "go.etcd.io/bbolt"}},
		{Name: fastProfile, Modules: []string{"github.com/hupe1980/rivven-cluster"},
			Settings: "this project with raft.profile fast: elections 150–300 ms, as the peers have for failover"},
		{Name: hashicorp, Settings: hashicorpSettings, Modules: []string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-boltdb/v2"}},
		{Name: etcd, Settings: etcdSettings, Modules: []string{"go.etcd.io/etcd/server/v3"}},
		{Name: oneGroup, Settings: "this project with all proposers at one group, beside the same number spread over many"},
		{Name: floor, Settings: "4 KiB overwritten in a file written beforehand, fdatasync after each"},
	}, dragonboatPeer.systems...)
}

func cases() []runner.Case {
	peers := []string{own, hashicorp, etcd, dragon}
	manyGroups := runner.Each(measure, own, dragon, oneGroup) // the others have one group in a process
	return []runner.Case{
		{Name: "propose/1", Unit: "1/s", Measure: runner.Each(measure, peers...), Limits: atLeast(1)},
		{Name: "propose/64", Unit: "1/s", Measure: runner.Each(measure, peers...), Limits: atLeast(1.2)},
		{Name: "propose/1024", Unit: "1/s", Measure: runner.Each(measure, peers...), Limits: atLeast(1)},
		{Name: storingKeys, Unit: "1/s", Measure: runner.Each(measure, own, hashicorp, dragon), Limits: atLeast(1)},
		{Name: "propose/1024/16groups", Unit: "1/s", Measure: manyGroups, Limits: groupLimits(0.8), Slow: true},
		{Name: "propose/1024/64groups", Unit: "1/s", Measure: manyGroups, Limits: groupLimits(0.8)},
		{Name: "propose/1024/256groups", Unit: "1/s", Measure: manyGroups, Limits: groupLimits(0.5), Slow: true},
		{Name: failoverAfterKill, LoopbackOnly: true, Unit: "ms", Measure: runner.Each(failover, peers...), Limits: append(atMost(1), runner.Limit{AtMost: 100})},
		{Name: failoverAfterCut, LoopbackOnly: true, Unit: "ms", Measure: runner.Each(failover, append(peers, fastProfile)...)},
		{Name: "transfer", LoopbackOnly: true, Unit: "ms", Measure: runner.Each(measure, peers...), Limits: []runner.Limit{{AtMost: 50}}},
		{Name: catchingUp, LoopbackOnly: true, Unit: "s", Measure: runner.Each(measure, peers...)},
		{Name: "fdatasync", Unit: "1/s", Measure: runner.Each(measure, floor)},
	}
}

func atLeast(ratio float64) []runner.Limit {
	return []runner.Limit{{Against: hashicorp, AtLeast: ratio}, {Against: etcd, AtLeast: ratio}, {Against: dragon, AtLeast: ratio}}
}

func atMost(ratio float64) []runner.Limit {
	return []runner.Limit{{Against: hashicorp, AtMost: ratio}, {Against: etcd, AtMost: ratio}, {Against: dragon, AtMost: ratio}}
}

// groupLimits are those of a case over many groups: beside the peer, and the least part of the rate of one group.
func groupLimits(part float64) []runner.Limit {
	return []runner.Limit{{Against: dragon, AtLeast: 1}, {Against: oneGroup, AtLeast: part}}
}

// task is what a process is to measure.
type task struct {
	System   string
	Case     string
	For      time.Duration
	TCP      bool
	Distance distance.Distance
	Member   *member // of a cluster whose replicas have a process each; nil: this process measures
}

// measure runs one sample in a fresh process.
func measure(ctx context.Context, r runner.Round) (runner.Sample, error) {
	return runner.SampleOf(runner.Start(ctx, r, runner.Job(task{System: r.System, Case: r.Case, For: r.For, TCP: r.TCP, Distance: r.Distance})))
}

// process measures and prints the sample.
func process(ctx context.Context, t task) error {
	slog.SetDefault(slog.New(slog.DiscardHandler)) // what protoactor logs by default
	if t.Member != nil {
		return t.Member.run(ctx, t.System)
	}
	dir, err := os.MkdirTemp("", "versus-raft-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	sample, err := t.run(ctx, dir)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(sample)
}

func (t task) run(ctx context.Context, dir string) (runner.Sample, error) {
	if t.System == floor {
		return syncs(dir, t.For)
	}
	proposers, groups, err := t.load()
	if err != nil {
		return runner.Sample{}, err
	}
	open := map[string]func(context.Context, string, setup) (cluster, error){
		own: openRivven, oneGroup: openRivven, hashicorp: openHashicorp, etcd: openEtcd, dragon: dragonboatPeer.open,
	}
	s := setup{groups: groups, hasTCP: t.TCP, timers: shortTimers, wholeLog: t.Case == catchingUp, longLinks: t.Distance.RoundTrip >= distance.Regions.RoundTrip}
	if proposers > 0 {
		s.timers = longTimers
	}
	c, err := open[t.System](ctx, dir, s)
	if err != nil {
		return runner.Sample{}, fmt.Errorf("starting three replicas: %w", err)
	}
	defer c.close()
	switch t.Case {
	case "transfer":
		return transfer(ctx, c, t.For)
	case catchingUp:
		return catchup(ctx, c)
	case storingKeys:
		return propose(ctx, c, proposers, groups, 100_000, t.For)
	}
	return propose(ctx, c, proposers, groups, 1, t.For)
}

// load returns the numbers in the name of a case such as propose/1024/64groups. Cases of other names have one group.
func (t task) load() (proposers, groups int, err error) {
	name, ok := strings.CutPrefix(t.Case, "propose/")
	if !ok {
		return 0, 1, nil
	}
	count, many, _ := strings.Cut(name, "/")
	if proposers, err = strconv.Atoi(count); err != nil || !strings.HasSuffix(many, "groups") {
		return proposers, 1, err
	}
	groups, err = strconv.Atoi(strings.TrimSuffix(many, "groups"))
	if t.System == oneGroup {
		groups = 1
	}
	return proposers, groups, err
}
