package observer

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	retryInterval = 250 * time.Millisecond
	// contactValidity is how long after the last answer of a feed its leader is still reported.
	contactValidity = 5 * time.Second
	// compareInterval is the time between two comparisons of the digest with that of a replica.
	compareInterval = 10 * time.Second
	// stateBytesMax is the largest state that an observer loads.
	stateBytesMax = 1 << 30
)

// Config of an observer.
type Config struct {
	// NodeID, Replica and Address describe this node. Replica is the id that it would have as a replica. Required.
	NodeID, Replica uint64
	Address         string
	// Replicas are addresses of nodes that have a replica of the group, at least one.
	Replicas []string
	// Report receives [Promoted]. Required.
	Report *actor.PID
	// RequestTimeout bounds a request to the group. Default 10 s.
	RequestTimeout time.Duration
	// MaxPending bounds the requests that wait for an answer of the group. Further requests fail with [consensus.ErrBusy]. Default 16,384.
	MaxPending int
}

// Promoted reports that this node has become a member of the group. It has to replace the observer with a replica.
type Promoted struct{}

func (cfg Config) withDefaults() Config {
	if cfg.RequestTimeout == 0 {
		cfg.RequestTimeout = 10 * time.Second
	}
	if cfg.MaxPending == 0 {
		cfg.MaxPending = 16_384
	}
	return cfg
}

// Props returns the props of an observer, whose id is that of the metadata group's actor. The error names all faults of the configuration.
func Props(cfg Config) (*actor.Props, error) {
	if cfg.NodeID == 0 || cfg.Replica == 0 || cfg.Address == "" || len(cfg.Replicas) == 0 || cfg.Report == nil {
		return nil, errors.New("observer of the metadata: set NodeID, Replica, Address, Replicas and Report")
	}
	subscribed := new(subscribers) // they outlive a restart, as those of a replica do
	return actor.PropsFromProducer(func() actor.Actor {
		return &observer{cfg: cfg.withDefaults(), subscribers: subscribed, publish: subscribed.publish}
	}, actors.Named(actors.RaftName(actors.GroupMeta))), nil
}

// observer takes the place of the group's actor on a node without a replica. During a detour, the proxy runs one as a part of itself.
type observer struct {
	cfg     Config
	env     actors.Env
	log     *zap.Logger
	rand    *rand.Rand
	loads   actors.Counter
	behind  actors.Gauge
	publish func(ctx actor.Context, event any)

	member    string            // the address of the node whose feed it follows
	status    *consensus.Status // of that node's replica, nil before the first answer
	heardAt   time.Duration     // when that came
	silent    bool              // no feed has answered for contactValidity
	unreached string            // the address of the leader if that doesn't answer this node directly
	route     Route             // as last published

	state  metadata.State
	index  uint64 // up to which the state has all commands
	loaded bool   // false until the first load has ended, and while a wrong state is replaced
	halted string // why no more commands can be applied

	subscribers *subscribers // nil in a detour
	promoted    bool
	stopped     bool
	forwarder   forwarder
}

// timer carries a function to the incarnation of the actor that has set it.
type timer struct {
	owner actor.Actor
	run   func()
}

// IgnoreDeadLetterLogging keeps the timers of a stopped actor out of the log.
func (*timer) IgnoreDeadLetterLogging() {}

func (o *observer) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		o.start(ctx)
		o.publish(ctx, o.route) // after a restart, the subscribers still know a route and a leader
		o.publish(ctx, o.leaderChanged())
	case *actor.Stopping, *actor.Restarting:
		o.stop(ctx)
	case *actor.Terminated:
		o.subscribers.remove(m.Who)
	case *timer:
		if m.owner == ctx.Actor() {
			m.run()
		}
	case *consensus.Subscribe:
		o.subscribe(ctx, ctx.Sender())
	case *nodeview.GetState:
		o.shareState(ctx)
	case *actors.Inbound:
		o.serveRemote(ctx, m.Message)
	case proto.Message:
		o.serve(ctx, m)
	}
}

func (o *observer) start(ctx actor.Context) {
	sys := actors.Of(ctx)
	o.env, o.log, o.rand = sys.Env(), sys.Log().Named("observer"), sys.Env().Rand("observer")
	o.loads = sys.Metrics().Counter("rivven_ring_observer_loads_total", "Times this node loaded the whole metadata from a replica on another node.")
	o.behind = sys.Metrics().Gauge("rivven_ring_observer_silent_seconds", "Time since this node last heard a replica of the metadata. Only nodes without a replica of their own, or on a detour, report it.")
	o.forwarder = forwarder{cfg: o.cfg, waiting: map[uint64]*actor.PID{}}
	o.heardAt = o.env.Boot()
	o.member = o.cfg.Replicas[o.rand.IntN(len(o.cfg.Replicas))]
	if o.member == o.unreached {
		o.member = o.nextMember()
	}
	o.follow(ctx)
	o.after(ctx, compareInterval, func() { o.compare(ctx) })
	o.probeLeader(ctx)
}

func (o *observer) stop(ctx actor.Context) {
	o.stopped = true
	o.forwarder.abandon(ctx)
}

func (o *observer) after(ctx actor.Context, d time.Duration, run func()) {
	o.env.After(d, ctx.Self(), &timer{ctx.Actor(), func() {
		if !o.stopped {
			run()
		}
	}})
}

func feedAt(address string) *actor.PID { return actor.NewPID(address, actors.NameMetadataFeed) }

func groupAt(address string) *actor.PID {
	return actor.NewPID(address, actors.RaftName(actors.GroupMeta))
}

// ask drops the answer if this observer has stopped: the replica that takes its place has the same name, and would run then.
func (o *observer) ask(ctx actor.Context, to *actor.PID, request any, timeout time.Duration, then func(res any, err error)) {
	actors.Ask(ctx, to, request, timeout, func(res any, err error) {
		if !o.stopped {
			then(res, err)
		}
	})
}

// follow asks the feed for the next commands. One request is in flight at a time.
func (o *observer) follow(ctx actor.Context) {
	o.behind.Set((o.env.Boot() - o.heardAt).Seconds())
	o.ask(ctx, feedAt(o.member), &Follow{After: o.index}, remoteAskTimeout, func(res any, err error) {
		m, ok := res.(*Followed)
		if err != nil || !ok || m.GetStatus() == nil {
			o.changeMember(ctx, failure(res, err))
			return
		}
		o.heardAt = o.env.Boot()
		needsState := m.GetCompacted() || !o.loaded
		if !needsState {
			o.apply(ctx, m)
		}
		current := o.noteStatus(ctx, m.GetStatus())
		switch {
		case needsState && (current || o.needsAnyState()):
			o.load(ctx, nil, 0)
		case current || m.GetMore():
			o.follow(ctx)
		default: // that replica may be cut off itself
			o.changeMember(ctx, consensus.ErrNotLeader)
		}
	})
}

func failure(res any, err error) error {
	if failed, ok := res.(*consensus.Failed); ok && err == nil {
		return failed.AsError()
	}
	if err == nil {
		return fmt.Errorf("unexpected answer %T", res)
	}
	return err
}

// needsAnyState reports whether this node has no other copy of the metadata, so that an old one is better than none.
func (o *observer) needsAnyState() bool { return !o.loaded && o.cfg.Report != nil }

// changeMember continues with the feed of another node after a pause.
func (o *observer) changeMember(ctx actor.Context, why error) {
	o.log.Debug("the feed of the metadata is of no use", zap.String("address", o.member), zap.Error(why))
	o.member = o.nextMember()
	if !o.silent && o.env.Boot()-o.heardAt > contactValidity {
		o.silent = true
		o.publish(ctx, o.leaderChanged())
	}
	o.publishRoute(ctx)
	o.after(ctx, retryInterval, func() { o.follow(ctx) })
}

// nextMember draws another replica. It leaves out this node and a leader that it doesn't reach, unless there is no other.
func (o *observer) nextMember() string {
	all := slices.Concat(o.cfg.Replicas, replicasOf(o.status))
	for _, unwanted := range [][]string{{o.cfg.Address, o.member, o.unreached}, {o.cfg.Address, o.member}} {
		if others := slices.DeleteFunc(slices.Clone(all), func(address string) bool { return slices.Contains(unwanted, address) }); len(others) > 0 {
			return others[o.rand.IntN(len(others))]
		}
	}
	return o.member
}

// replicasOf returns the addresses of the group's members.
func replicasOf(status *consensus.Status) (addresses []string) {
	for _, p := range slices.Concat(status.GetVoters(), status.GetLearners()) {
		if p.GetAddress() != "" {
			addresses = append(addresses, p.GetAddress())
		}
	}
	return addresses
}

func hasReplica(status *consensus.Status, replica uint64) bool {
	return slices.ContainsFunc(slices.Concat(status.GetVoters(), status.GetLearners()), func(p *consensus.Peer) bool { return p.GetReplica() == replica })
}

// apply applies the commands of an answer and passes them on.
func (o *observer) apply(ctx actor.Context, m *Followed) {
	for _, c := range m.GetCommands() {
		if c.GetIndex() <= o.index {
			continue
		}
		command, err := consensus.Unpack(c.GetCommand())
		var next metadata.State
		var result proto.Message
		if err == nil {
			next, result, err = o.state.Apply(c.GetIndex(), command)
		} else {
			err = fmt.Errorf("%w: %w", consensus.ErrHalt, err)
		}
		if errors.Is(err, consensus.ErrHalt) {
			if o.halted == "" {
				o.log.Error("a command of the metadata can't be applied, install the version of the other nodes", zap.Uint64("index", c.GetIndex()), zap.Error(err))
			}
			o.halted = err.Error()
			return
		}
		if err == nil {
			o.state = next
		}
		o.index = c.GetIndex()
		entry := consensus.Entry{Group: actors.GroupMeta, Index: c.GetIndex(), Term: c.GetTerm(), ID: c.GetId(), Command: command}
		o.publish(ctx, &consensus.Applied{Entry: entry, Result: result, Err: err, State: o.state})
	}
	if !m.GetMore() {
		o.index = max(o.index, m.GetStatus().GetApplied())
	}
}

// noteStatus notifies the subscribers of a new leader, and reports to the root actor when the group has added this node. It returns whether the feed's replica follows the
// newest leader.
func (o *observer) noteStatus(ctx actor.Context, status *consensus.Status) (current bool) {
	before := o.leaderChanged()
	// A replica without a leader may have a term in which nobody was elected, so any leader is news after it.
	if status.GetTerm() < before.GetTerm() && before.GetLeader() != nil {
		return false
	}
	o.status, o.silent = status, false
	o.publishRoute(ctx)
	if now := o.leaderChanged(); !proto.Equal(now, before) {
		o.publish(ctx, now)
	}
	if o.cfg.Report != nil && !o.promoted && hasReplica(status, o.cfg.Replica) {
		o.promoted = true
		o.log.Info("this node gets a replica of the metadata")
		ctx.Send(o.cfg.Report, &Promoted{})
	}
	return status.GetLeader() != nil
}

// leader returns nil if none is known, or if no replica has answered for a while.
func (o *observer) leader() *consensus.Peer {
	if o.silent {
		return nil
	}
	return o.status.GetLeader()
}

func (o *observer) leaderChanged() *consensus.LeaderChanged {
	return &consensus.LeaderChanged{Group: actors.GroupMeta, Term: o.status.GetTerm(), Leader: o.leader()}
}

// load loads the state part by part, and then follows from its index.
func (o *observer) load(ctx actor.Context, data []byte, index uint64) {
	request := &GetState{Index: index, Offset: uint64(len(data)), AtLeast: o.index}
	o.ask(ctx, feedAt(o.member), request, o.cfg.RequestTimeout, func(res any, err error) {
		part, ok := res.(*StatePart)
		switch {
		case err != nil || !ok:
			o.changeMember(ctx, failure(res, err))
			return
		case part.GetSize() > stateBytesMax, len(part.GetData()) == 0 && uint64(len(data)) < part.GetSize(), index != 0 && part.GetIndex() != index:
			o.changeMember(ctx, fmt.Errorf("part of %d bytes at %d of %d, index %d", len(part.GetData()), len(data), part.GetSize(), part.GetIndex()))
			return
		}
		o.heardAt = o.env.Boot()
		data = append(data, part.GetData()...)
		if uint64(len(data)) < part.GetSize() {
			o.load(ctx, data, part.GetIndex())
			return
		}
		if err := o.install(ctx, data, part.GetIndex()); err != nil {
			o.log.Warn("the metadata of another node is refused", zap.String("address", o.member), zap.Error(err))
			o.changeMember(ctx, err)
			return
		}
		o.follow(ctx)
	})
}

func (o *observer) install(ctx actor.Context, data []byte, index uint64) error {
	if index < o.index { // the feed's replica is behind what this node knows
		return fmt.Errorf("the state has index %d, and %d is known", index, o.index)
	}
	export := &metadata.Export{}
	if err := proto.Unmarshal(data, export); err != nil {
		return fmt.Errorf("decode the metadata: %w", err)
	}
	state, err := metadata.StateFrom(export)
	if err != nil {
		return err
	}
	o.loads.Add(1)
	o.state, o.index, o.loaded, o.halted = state, index, true, ""
	o.publish(ctx, &consensus.Restored{Group: actors.GroupMeta, Index: index})
	o.publishRoute(ctx)
	return nil
}

// compare compares the digest with that of a replica. If they differ at the same index, a command was missed, and the state is loaded again.
func (o *observer) compare(ctx actor.Context) {
	o.after(ctx, compareInterval, func() { o.compare(ctx) })
	if !o.loaded {
		return
	}
	o.ask(ctx, groupAt(o.member), consensus.NewStaleQuery(&metadata.GetDigest{}), remoteAskTimeout, func(res any, err error) {
		answer, ok := res.(*consensus.Answer)
		digest, err := consensus.Reply[*metadata.StateDigest](res, err)
		if err != nil || !ok || answer.GetIndex() != o.index || digest.GetDigest() == o.state.Digest() {
			return
		}
		o.log.Error("the metadata differs from a replica's, loading it again", zap.String("address", o.member), zap.Uint64("index", o.index))
		o.loaded = false // the next answer of the feed starts the load
	})
}
