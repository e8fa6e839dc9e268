package raftnode

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/eventstream"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/internal/start/capacity"
	"github.com/hupe1980/rivven-cluster/node/internal/start/datadir"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/node/internal/start/part"
	"github.com/hupe1980/rivven-cluster/node/internal/start/raftwiring"
	"github.com/hupe1980/rivven-cluster/node/internal/start/swimwiring"
	"github.com/hupe1980/rivven-cluster/node/internal/start/wiring"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/autopilot"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/raftactor/ticker"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/swimactor"
)

// replica is the part that the node runs.
type replica struct {
	group             raftwiring.Group
	cfg               Config
	storage           raftactor.NodeStorage
	files             snapshots.Files
	budget            budgetMonitor
	refusals, leaders *eventstream.Subscription
	// open opens the storage, and returns further options for the remote. A simulation replaces it.
	open func() ([]remote.ConfigOption, error)

	early        *wiring.Early
	member       swimwiring.Member // runs only with Config.Membership
	self         *actors.PeerInfo
	certificates *certs.Source
	joined       bool

	waiting  atomic.Pointer[joining.Waiting] // nil once the node is ready
	ready    chan struct{}
	leader   latestLeader
	fault    raftwiring.Fault
	drainFor atomic.Int64 // how long Leave waits for open proposals, in nanoseconds; 0 until Shutdown
}

func newReplica(cfg Config) (*replica, error) {
	settings, err := cfg.settings()
	if err != nil {
		return nil, err
	}
	if m := cfg.Membership; m != nil { // it is read after Start has returned
		cfg.Membership = &Membership{Tags: maps.Clone(m.Tags), Protocol: m.Protocol}
	}
	r := &replica{cfg: cfg, group: raftwiring.Group{Name: cfg.Group, DataDir: cfg.DataDir, Raft: settings}, ready: make(chan struct{})}
	r.open = r.openFiles
	r.fault.Notify = cfg.OnFault
	r.waiting.Store(&joining.Waiting{For: []string{"no peer has answered yet"}})
	return r, nil
}

func (r *replica) Open(ctx actor.Context, n *part.Node) error {
	g := &r.group
	g.System, g.Config, g.Members = n.System, n.Config, new(actors.Members)
	r.certificates = n.Certificates
	r.member.Open(n.System)
	r.early = wiring.EarlyOf(n.System.ActorSystem)
	r.early.Hold(n.System.Metrics(), r.lateActors()...)
	options, err := r.open()
	if err != nil {
		return err
	}
	r.refusals = g.WatchRefusals(n.Fail)
	r.leaders = n.System.EventStream.Subscribe(func(event any) {
		if e, ok := event.(*consensus.LeaderChanged); ok && e.GetGroup() == g.Name {
			r.leader.set(leaderOf(e.GetLeader(), e.GetTerm()))
		}
	})
	accepted := map[string][]proto.Message{
		actors.NameBootstrap: joining.WireTypes(), actors.NameSnapshots: snapshots.WireTypes(),
		actors.NameTicks: ticker.WireTypes(), actors.RaftPrefix: raftactor.WireTypes(),
	}
	if r.cfg.Membership != nil {
		accepted[actors.NameSwim] = swimactor.WireTypes()
		n.Config.ProbePeriod = swimwiring.ProbePeriod(r.cfg.Membership.Protocol)
	}
	if r.self, err = n.Listen(accepted, append(g.RemoteOptions(g.Store.Identity()), options...)...); err != nil {
		return err
	}
	if err := r.checkMembership(); err != nil {
		return err
	}
	r.budget.start(ctx, r.storage.Budget)
	r.storage.Writer, r.storage.Snapshots = n.System.NewLocalPID(actors.NameStore), n.System.NewLocalPID(actors.NameSnapshots)
	props, err := joining.Props(g.Bootstrap(ctx.Self()), nil)
	return errors.Join(
		wiring.Spawn(ctx, logstore.Props(g.Store, logstore.Config{}), nil, actors.NameStore),
		wiring.Spawn(ctx, snapshots.Props(r.files, snapshots.Config{}), nil, actors.NameSnapshots),
		wiring.Spawn(ctx, ticker.Props(), nil, actors.NameTicks),
		wiring.Spawn(ctx, props, err, actors.NameBootstrap),
	)
}

// lateActors returns the ids of the actors whose PIDs the node hands out, and which only onJoined spawns.
func (r *replica) lateActors() []string {
	if r.cfg.Membership == nil {
		return []string{actors.RaftName(r.group.Name)}
	}
	return []string{actors.NameSwim, actors.RaftName(r.group.Name)}
}

func (r *replica) openFiles() ([]remote.ConfigOption, error) {
	g, cfg := &r.group, r.cfg
	if err := wholefile.MakeDir(cfg.DataDir); err != nil {
		return nil, fmt.Errorf("make the data directory: %w", err)
	}
	machine := capacity.Of(cfg.DataDir)
	limits := raftwiring.BudgetLimits{Log: machine.Log(), State: cmp.Or(cfg.StateBytes, machine.State()), Memory: cmp.Or(cfg.StateBytes, machine.MemoryState())}
	r.storage.Budget = raftactor.NewBudget(g.Config.ID, limits.Log, limits.State, g.System.Metrics())
	r.storage.Budget.LimitMemory(limits.Memory, 0)
	r.budget.limits = limits
	dir, err := datadir.Open(cfg.DataDir, g.Config.ID, g.System.Env(), limits.Log)
	if err != nil {
		return nil, err
	}
	g.Store, g.KnownMembers, r.storage.Reader = dir.Store, dir.KnownMembers, dir.Store
	if err := g.CheckDirectory(0); err != nil {
		return nil, err
	}
	if g.Generations, err = g.LoadGenerations(dir.Generations); err != nil {
		return nil, err
	}
	r.files, err = snapshots.OpenDirectory(dir.Snapshots)
	r.storage.Files = r.files
	return []remote.ConfigOption{remote.WithStatelessResetKey(dir.ResetKey)}, err
}

func (r *replica) Receive(ctx actor.Context) error {
	r.member.Receive(ctx)
	switch m := ctx.Message().(type) {
	case *joining.Waiting:
		if !r.joined {
			r.waiting.Store(m)
		}
	case *joining.Ready:
		if !r.joined {
			r.joined = true
			return r.onJoined(ctx)
		}
	case *budgetCheck:
		if m.of == &r.budget {
			r.budget.check(ctx)
		}
	case *membership.Snapshot:
		if r.member.Runs() {
			r.becomeReady()
		}
	}
	return nil
}

// onJoined starts the actors that need a group. A node with a membership is ready only once it has a hash ring.
func (r *replica) onJoined(ctx actor.Context) error {
	if r.cfg.Membership != nil {
		if err := r.member.Spawn(ctx, r.swimConfig()); err != nil {
			return err
		}
	}
	if err := r.spawnGroup(ctx); err != nil {
		return err
	}
	r.early.Release(r.lateActors()...)
	if !r.member.Runs() {
		r.becomeReady()
	}
	return nil
}

func (r *replica) becomeReady() {
	if r.waiting.Swap(nil) != nil {
		close(r.ready)
	}
}

func (r *replica) spawnGroup(ctx actor.Context) error {
	cfg := r.group.Replica(r.storage)
	cfg.Group, cfg.Machine = r.group.Name, r.cfg.Machine
	props, err := raftactor.Props(cfg)
	if err := wiring.Spawn(ctx, props, err, actors.RaftName(cfg.Group)); err != nil {
		return err
	}
	if err := wiring.Spawn(ctx, r.group.Locator(&r.fault), nil, raftwiring.LocatorName); err != nil {
		return err
	}
	pilot, err := r.group.Autopilot()
	if err != nil || pilot.TargetVoters < 0 {
		return err
	}
	pilot.KeepAbsent = true
	props, err = autopilot.Props(pilot)
	return wiring.Spawn(ctx, props, err, "autopilot")
}

func (r *replica) Leave(ctx actor.Context, then func()) {
	r.group.Drain(ctx, time.Duration(r.drainFor.Load()), func() { r.handOver(ctx, then) })
}

func (r *replica) handOver(ctx actor.Context, then func()) {
	raftwiring.TransferLeadership(ctx, r.group.Name, func(err error) {
		if err != nil {
			r.group.System.Log().Named("node").Warn("leadership transfer failed, which is expected if the other nodes stop, too", zap.Error(err))
		}
		r.member.Leave(ctx, then)
	})
}

func (r *replica) Close() error {
	r.early.Release(r.lateActors()...)
	if r.group.Store == nil {
		return nil
	}
	r.group.System.EventStream.Unsubscribe(r.refusals)
	r.group.System.EventStream.Unsubscribe(r.leaders)
	return r.group.Store.Close()
}
