package activityrunner

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	// Lease is for how long a server waits for the next report of an attempt on another node, before it starts an
	// attempt of its own. The keeper gives up earlier, so the two don't overlap.
	Lease       = 10 * time.Second
	keeperLease = 8 * time.Second
	renewEvery  = 2 * time.Second
	// HandoverPatience is how long a new leader waits for the list of running attempts before it starts activities
	// without that list.
	HandoverPatience = 3 * time.Second

	// leavePatience is how long a draining node, once its attempts have ended, waits for the limiters to take its
	// permits back. If the node stops before that, nobody can use those permits until their lease lapses.
	leavePatience = 3 * time.Second

	checkEvery = 100 * time.Millisecond
)

// Adopt asks the node's keeper to take over running attempts whose keys have moved to another server. Local message.
type Adopt struct {
	Kind     string
	Attempts []*Running
	// Handover lists the running attempts. The keeper forwards it to the server that owns their keys now.
	// It may be nil.
	Handover *protocol.ToPartition
}

// Drain keeps further attempts from starting on the node. The keeper answers with a Drain in which Open is set. Local message.
type Drain struct {
	// Abandon cancels the keeper's attempts, so that their leaders can start new attempts at once.
	Abandon bool
	// Open is the number of attempts on the node whose outcome is not committed. It is at least 1 while
	// the node gives back its permits.
	Open int
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Adopt) IgnoreDeadLetterLogging() {}

// KeeperProps returns the props of a node's keeper.
func KeeperProps(n *Node) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor { return &keeper{node: n, byAttempt: map[*Running]*guest{}} }, actors.Named(actors.NameAttempts))
}

// keeper is the actor that owns a node's running attempts after their partitions have moved away. It renews each
// attempt's lease with the key's new leader, and reports the outcome there. If it can't renew a lease, it cancels the
// attempt before that leader may start another.
type keeper struct {
	node      *Node
	env       actors.Env
	guests    []*guest
	byAttempt map[*Running]*guest
	alarm     actors.Alarm
	leaveBy   time.Duration // when a drain stops waiting for the return of its permits

	kept   actors.Gauge
	cutOff actors.Counter
}

// guest is an attempt that the keeper has adopted, with its lease. All times are on Env.Boot.
type guest struct {
	*Running
	leaseEnd time.Duration
	reportAt time.Duration
	asking   bool
}

// The keeper's timer messages.
type (
	check    struct{}
	handover struct {
		*Adopt
		until time.Duration
	}
)

// IgnoreDeadLetterLogging keeps protoactor quiet about a keeper that has just stopped.
func (*check) IgnoreDeadLetterLogging() {}

func (k *keeper) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		sys := actors.Of(ctx)
		k.env = sys.Env()
		k.kept = sys.Metrics().Gauge("rivven_attempts_leased", "Attempts of activities that go on running on this node after their partition has moved.")
		k.cutOff = sys.Metrics().Counter("rivven_attempts_cut_off_total", "Such attempts that were ended early, because their lease lapsed or the node stopped.")
		k.node.keeper.Store(ctx.Self())
	case *actor.Stopping, *actor.Restarting:
		k.node.keeper.Store(nil)
		for _, g := range k.guests {
			g.Finish()
		}
	case *Adopt:
		k.adopt(ctx, m)
	case *handover:
		k.handOver(ctx, m)
	case *Returned:
		if g := k.byAttempt[m.Running]; g != nil {
			k.report(ctx, g)
		}
		m.ReportLate(ctx)
	case *check:
		k.alarm.Stop()
		k.check(ctx)
	case *checkPulse:
		m.watchPulse(k.env)
	case *Drain:
		k.drain(ctx, m.Abandon)
	}
}

func (k *keeper) adopt(ctx actor.Context, m *Adopt) {
	now := k.env.Boot()
	if m.Handover != nil {
		k.handOver(ctx, &handover{&Adopt{Kind: m.Kind, Handover: m.Handover}, now + HandoverPatience})
	}
	for _, a := range m.Attempts {
		g := &guest{Running: a, leaseEnd: now + keeperLease}
		k.guests, k.byAttempt[a] = append(k.guests, g), g
		a.owner.Store(ctx.Self())
	}
	k.check(ctx)
}

// handOver sends the list of running attempts to the new leader. It tries again while the router doesn't know the
// partition, as right after a split.
func (k *keeper) handOver(ctx actor.Context, m *handover) {
	actors.Ask(ctx, actor.NewPID(actors.KindAddressPrefix+m.Kind, ""), m.Handover, 2*HandoverPatience, func(res any, _ error) {
		if _, failed := res.(*partition.Failed); failed && k.env.Boot() < m.until {
			k.env.After(checkEvery, ctx.Self(), m)
		}
	})
}

func (k *keeper) check(ctx actor.Context) {
	now := k.env.Boot()
	for _, g := range k.guests {
		switch {
		case k.byAttempt[g.Running] == nil:
		case now >= g.leaseEnd:
			k.cutOff.Add(1)
			k.forget(g)
		case now >= g.reportAt:
			k.report(ctx, g)
		}
	}
	k.guests = slices.DeleteFunc(k.guests, func(g *guest) bool { return k.byAttempt[g.Running] == nil })
	k.kept.Set(float64(len(k.guests)))
	if len(k.guests) > 0 {
		k.alarm.Set(ctx, now+checkEvery, &check{})
	}
}

func (k *keeper) forget(g *guest) {
	g.Finish()
	delete(k.byAttempt, g.Running)
}

// report asks the key's current leader to renew an attempt's lease, or sends that leader the attempt's outcome.
func (k *keeper) report(ctx actor.Context, g *guest) {
	if g.asking {
		return
	}
	report, outcome, sentAt := g.NewReport(), g.Outcome(), k.env.Boot()
	if outcome == nil && g.IsOverdue(sentAt) {
		outcome = &Overrun
	}
	if outcome != nil && g.IsCutOff() {
		report.Content = &protocol.Report_Abandoned{Abandoned: true}
	} else if outcome != nil {
		report.Content = &protocol.Report_Ending{Ending: &protocol.Ending{Result: outcome.Result, Failed: outcome.Failed, Final: outcome.Final}}
	}
	g.asking = true
	actors.Ask(ctx, g.key(), report, Lease, func(res any, err error) {
		g.asking = false
		failed, _ := res.(*partition.Failed)
		switch succeeded := err == nil && failed == nil; {
		case k.byAttempt[g.Running] == nil:
		case failed.GetReason() == protocol.ReasonSuperseded:
			k.forget(g)
			g.ReportLate(ctx)
		case succeeded && outcome != nil:
			k.forget(g)
		case succeeded:
			g.leaseEnd, g.reportAt = sentAt+keeperLease, sentAt+renewEvery
			if g.Outcome() != nil {
				k.report(ctx, g)
			}
		default:
			g.reportAt = 0 // retry at the next check
		}
	})
}

func (k *keeper) drain(ctx actor.Context, abandon bool) {
	k.node.draining.Store(true)
	for _, g := range k.guests {
		if abandon && k.byAttempt[g.Running] != nil && g.Outcome() == nil {
			k.cutOff.Add(1)
			k.forget(g)
			report := g.NewReport()
			report.Content = &protocol.Report_Abandoned{Abandoned: true}
			ctx.Send(g.key(), report)
		}
	}
	open, now := int(k.node.open.Load()), k.env.Boot()
	if open > 0 || k.leaveBy == 0 {
		k.leaveBy = now + leavePatience
	}
	if leased := k.node.Permits.Drain(); leased && now < k.leaveBy {
		open = max(open, 1)
	}
	ctx.Respond(&Drain{Open: open})
}
