// Package checkup is the actor around package slowness. It measures its node, exchanges testimonies
// with peers, and publishes the verdict as member tags, a finding and a metric.
package checkup

import (
	"math"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/messages/vitals"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/node/internal/health/slowness"
)

// Name is the id of the actor.
const Name = actors.ReservedPrefix + "checkup"

const (
	roundTime      = time.Second
	probesPerRound = 40
)

// verdictTags are the member tags that the checkup owns.
var verdictTags = []string{leaderrank.TagSlow, leaderrank.TagDelay, leaderrank.TagSlowLogs}

// WireTypes returns the messages that the actor accepts from other nodes.
func WireTypes() []proto.Message { return []proto.Message{&Inquiry{}, &Testimony{}, &Probe{}} }

// Props returns the Props of the actor. It must stop before the membership, the log store and the remote.
func Props(nodeID uint64) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor { return &checkup{self: nodeID} }, actors.Named(Name))
}

type checkup struct {
	self    uint64
	env     actors.Env
	members membership.View
	sampler sampler
	judge   slowness.Judge
	shown   slowness.Verdict
	// warning is what the node has last reported about the disk of its logs.
	warning string

	rounds     int
	due        time.Duration // when the round should end
	roundAlarm actors.Alarm

	probed     []uint64
	probesLeft int
	probeAlarm actors.Alarm
}

type (
	roundOver struct{}
	probeDue  struct{}
)

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that has just stopped.
func (*roundOver) IgnoreDeadLetterLogging() {}

func (c *checkup) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		c.env = actors.EnvOf(ctx)
		nodeview.FollowMembers(ctx, ctx.ActorSystem().NewLocalPID(actors.NameSwim))
		c.show(ctx)
		c.beginRound(ctx)
	case *actor.Stopping, *actor.Restarting:
		c.roundAlarm.Stop()
		c.probeAlarm.Stop()
	case *roundOver:
		c.roundAlarm.Stop()
		c.sampler.take(ctx, max(c.env.Boot()-c.due, 0), func(s slowness.Sample) { c.endRound(ctx, s) })
	case *probeDue:
		c.sendProbes(ctx)
	case *actors.Inbound:
		if m.Peer != nil {
			c.receive(ctx, m)
		}
	case *nodeview.Members:
		c.members = m.View
		c.tellLogs(ctx, m.Changed)
	}
}

// tellLogs passes the verdicts of all nodes on to the logs on this one. changed is nil if any member may have changed.
func (c *checkup) tellLogs(ctx actor.Context, changed *membership.Member) {
	disks := vitals.LogDisksOf(ctx.ActorSystem())
	isSlow := func(m *membership.Member) bool { return m.Up() && m.GetTags()[leaderrank.TagSlowLogs] != "" }
	if changed != nil && isSlow(changed) == disks.IsSlow(changed.GetNodeId()) {
		return
	}
	var slow []uint64
	for _, m := range c.members.Sorted() {
		if isSlow(m) {
			slow = append(slow, m.GetNodeId())
		}
	}
	disks.SetSlow(slow)
}

// beginRound varies the length of rounds, so that they don't fall into step with a container's throttling.
func (c *checkup) beginRound(ctx actor.Context) {
	c.rounds++
	c.due = c.env.Boot() + roundTime + time.Duration(c.rounds*123%200-100)*time.Millisecond
	c.roundAlarm.Set(ctx, c.due, &roundOver{})
}

func (c *checkup) endRound(ctx actor.Context, s slowness.Sample) {
	next, inquiry := c.judge.Round(s, c.peers), &Inquiry{}
	if next.Probe {
		inquiry.Probe = next.Witnesses
		c.probe(ctx, next.Witnesses)
	}
	for _, witness := range next.Witnesses {
		c.send(ctx, actors.Datagram, witness, inquiry)
	}
	c.publish(ctx, c.judge.Verdict())
	c.warnOfLogs(ctx, c.judge.LogsWarning())
	c.beginRound(ctx)
}

func (c *checkup) peers() (peers slowness.Peers) {
	zone := c.members[c.self].GetTags()[membership.TagZone]
	for _, m := range c.members.Sorted() {
		id, tags := m.GetNodeId(), m.GetTags()
		if id == c.self || !m.Up() {
			continue
		}
		peers.Witnesses = append(peers.Witnesses, id)
		if tags[leaderrank.TagSlow] != "" {
			peers.Slow = append(peers.Slow, id)
		}
		if zone != "" && tags[membership.TagZone] == zone {
			peers.SameZone = append(peers.SameZone, id)
		}
	}
	return peers
}

func (c *checkup) send(ctx actor.Context, class actors.Class, node uint64, message proto.Message) {
	if m := c.members[node]; m.Up() && node != c.self {
		actors.Send(class, ctx, actor.NewPID(m.GetAddress(), Name), message)
	}
}

func (c *checkup) receive(ctx actor.Context, in *actors.Inbound) {
	switch m := in.Message.(type) {
	case *Inquiry:
		t := c.judge.Testify(in.Peer.NodeID)
		c.send(ctx, actors.Datagram, in.Peer.NodeID, &Testimony{
			LatenessUs: micros(t.Lateness), UsedUs: micros(t.Used), SyncTimeUs: micros(t.SyncTime), Written: t.Written,
			RoundTripUs: micros(t.RoundTrip), Sent: t.Sent, Lost: t.Lost, Calls: new(t.Calls),
			LogSyncTimeUs: micros(t.Logs.SyncTime), LogSyncs: t.Logs.Syncs, LogWritten: t.Logs.Written,
		})
		c.probe(ctx, m.GetProbe())
	case *Testimony:
		c.judge.Hear(slowness.Testimony{
			Witness: in.Peer.NodeID, Lateness: duration(m.GetLatenessUs()), Used: duration(m.GetUsedUs()), SyncTime: duration(m.GetSyncTimeUs()),
			Written: m.GetWritten(), RoundTrip: duration(m.GetRoundTripUs()), Sent: m.GetSent(), Lost: m.GetLost(), Calls: m.GetCalls(),
			Logs: slowness.LogTestimony{SyncTime: duration(m.GetLogSyncTimeUs()), Syncs: m.GetLogSyncs(), Written: m.GetLogWritten()},
		})
	}
}

func micros(d time.Duration) uint32    { return uint32(min(d.Microseconds(), math.MaxUint32)) }
func duration(us uint32) time.Duration { return time.Duration(us) * time.Microsecond }

// probe sends probes to some nodes for a round. They displace the nodes of earlier calls beyond the limit.
func (c *checkup) probe(ctx actor.Context, nodes []uint64) {
	if len(nodes) == 0 {
		return
	}
	for _, node := range nodes[:min(len(nodes), slowness.MaxWitnesses)] {
		if node != c.self && !slices.Contains(c.probed, node) {
			c.probed = append(c.probed, node)
		}
	}
	c.probed, c.probesLeft = c.probed[max(len(c.probed)-slowness.MaxWitnesses, 0):], probesPerRound
	c.probeAlarm.Set(ctx, c.env.Boot()+roundTime/probesPerRound, &probeDue{})
}

func (c *checkup) sendProbes(ctx actor.Context) {
	c.probeAlarm.Stop()
	for _, node := range c.probed {
		c.send(ctx, actors.Control, node, &Probe{})
	}
	c.probesLeft--
	if c.probesLeft <= 0 {
		c.probed = nil
		return
	}
	c.probeAlarm.Set(ctx, c.env.Boot()+roundTime/probesPerRound, &probeDue{})
}

func (c *checkup) publish(ctx actor.Context, v slowness.Verdict) {
	var want map[string]string
	if v.Cause != "" {
		want = map[string]string{leaderrank.TagSlow: string(v.Cause), leaderrank.TagDelay: v.Tag()}
		if v.HasSlowLogs {
			want[leaderrank.TagSlowLogs] = "1"
		}
	}
	tags := c.members[c.self].GetTags()
	if slices.ContainsFunc(verdictTags, func(tag string) bool { return tags[tag] != want[tag] }) {
		owns := func(tag string) bool { return slices.Contains(verdictTags, tag) }
		ctx.Send(ctx.ActorSystem().NewLocalPID(actors.NameSwim), &nodeview.ReplaceTags{Owns: owns, Tags: want})
	}
	if v == c.shown {
		return
	}
	switch log := actors.Of(ctx).Log().Named("node"); {
	case v.Cause == "":
		log.Info("this node is no longer slow, and may lead again")
	case c.shown.Cause == "":
		log.Warn("this node is slower than its peers", zap.String("reason", v.Evidence), zap.Duration("delay", v.Delay), zap.Duration("detour", v.Detour))
	}
	c.shown = v
	c.show(ctx)
}

func (c *checkup) warnOfLogs(ctx actor.Context, warning string) {
	if warning == c.warning {
		return
	}
	c.warning = warning
	actors.ReportProblem(ctx.ActorSystem(), actors.Problem{
		Cause: finding.LogDiskSlow.Cause, Message: warning,
		NextStep: "check the disk, or move replicas to other nodes; it stays in the in-sync sets, so appends wait for it",
	})
}

// show updates the finding and the metric.
func (c *checkup) show(ctx actor.Context) {
	message := c.shown.Evidence
	if message != "" && !c.shown.Yields() {
		message += "; it still leads where no other node would answer sooner"
	}
	if c.shown.HasSlowLogs {
		message += "; logs go on without its replicas where their minimum allows"
	}
	actors.ReportProblem(ctx.ActorSystem(), actors.Problem{Cause: finding.NodeSlow.Cause, Message: message, NextStep: slowness.Remedy})
	for _, cause := range slowness.Causes {
		value := 0.0
		if cause == c.shown.Cause {
			value = 1
		}
		actors.Of(ctx).Metrics().Gauge("rivven_health_node_slow", "1 while this node is so much slower than its peers that it avoids leading.", "cause", string(cause)).Set(value)
	}
}
