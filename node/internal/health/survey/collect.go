package survey

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// collectTime is the time after which a collection asks no further replicas.
	collectTime = 5 * time.Second
	// pageTimeout is for one page of a report or of the metadata.
	pageTimeout = 2 * time.Second
	// copyTimeout is for the partition manager's copy of the metadata.
	copyTimeout = 500 * time.Millisecond
	// A collection waits up to catchUpTries pauses until this node has applied the metadata.
	catchUpTries = 20
	catchUpPause = 25 * time.Millisecond
	// The replicas of a group answer at different moments, so they disagree during a transfer of
	// leadership. Up to recheckMax such groups are asked again after recheckPause.
	recheckMax   = 256
	recheckPause = 200 * time.Millisecond
)

// collection is the making of one view.
type collection struct {
	ctx      actor.Context
	env      actors.Env
	cfg      Config
	reporter *reporter
	view     *View
	deadline time.Duration
}

// resume continues a collection after a pause.
type resume struct {
	of   *reporter
	then func()
}

func collect(ctx actor.Context, cfg Config, r *reporter, then func(*View)) {
	v, env := newView(cfg.NodeID, cfg.Local()), actors.EnvOf(ctx)
	v.now = env.Now()
	c := &collection{ctx: ctx, env: env, cfg: cfg, reporter: r, view: v, deadline: env.Boot() + collectTime}
	steps := []func(next func()){
		c.readMembers, c.askMetadataReplicas,
		c.readNodes, c.readBlocked, c.findRefusal, c.readTopics, c.readKinds, c.readLeaderZones,
		c.askForReports, c.readLastFiles, c.addSlowNodes, c.judgeAndRecheck, c.recheckObstacles, c.askLedger,
	}
	v.singleGroup = SingleGroup(cfg.Meta)
	if v.singleGroup != "" {
		steps = c.singleGroupSteps()
	}
	var next func()
	next = func() {
		switch {
		case v.Err != nil || !v.local.Joined:
			v.judge()
			then(v)
		case len(steps) == 0:
			then(v)
		default:
			step := steps[0]
			steps = steps[1:]
			step(next)
		}
	}
	next()
}

func (c *collection) after(d time.Duration, then func()) {
	c.env.After(d, c.ctx.Self(), &resume{c.reporter, then})
}

func (c *collection) late() bool { return c.env.Boot() > c.deadline }

func (c *collection) pid(n *node, id string) *actor.PID {
	if n.id == c.cfg.NodeID {
		return c.ctx.ActorSystem().NewLocalPID(id)
	}
	return actor.NewPID(n.member.GetAddress(), id)
}

// eachNode is forEach for the nodes that match.
func (c *collection) eachNode(matches func(*node) bool, do func(*node, func()), then func()) {
	fanout.Each(slices.DeleteFunc(slices.Clone(c.view.nodes), func(n *node) bool { return !matches(n) }), window, do, then)
}

func (c *collection) readMembers(next func()) {
	ask(c.ctx, c.cfg.Swim, &membership.GetMembers{}, pageTimeout, func(res any, err error) {
		members, ok := res.(*membership.Members)
		if !ok {
			c.view.Err = &client.Error{Code: client.CodeUnavailable, Message: "the membership does not answer", Cause: err}
		}
		c.view.Members = slices.DeleteFunc(slices.Clone(members.GetMembers()), func(m *membership.Member) bool {
			return m.IsClient() && !m.Up()
		})
		for _, m := range c.view.Members {
			if !m.IsClient() || m.GetNodeId() == c.cfg.NodeID {
				c.view.addNode(m.GetNodeId()).member = m
			}
		}
		next()
	})
}

// askMetadataReplicas also shows which nodes answer, and with which data directory and clock.
func (c *collection) askMetadataReplicas(next func()) {
	c.eachNode(func(n *node) bool { return n.member.Up() || n.id == c.cfg.NodeID }, func(n *node, done func()) {
		if c.late() {
			done()
			return
		}
		sent, began := c.env.Now(), c.env.Boot()
		askStatus(c.ctx, c.pid(n, c.cfg.Meta.GetId()), func(st *consensus.Status, _ error) {
			n.meta = st
			if n.meta != nil && st.GetRole() != consensus.RoleObserver {
				c.view.addReplica(n, replicaOf(c.view.ownGroup(), st))
			}
			if st.GetNowMs() != 0 { // read at an unknown moment between question and answer
				half := (c.env.Boot() - began) / 2
				n.clockOffset = time.UnixMilli(st.GetNowMs()).Sub(sent.Add(half))
				n.clockError = half + time.Millisecond
			}
			done()
		})
	}, next)
}

// findRefusal finds out whether nodes are silent because they belong to another cluster, or all
// because this node is blocked.
func (c *collection) findRefusal(next func()) {
	alone := count(c.view.nodes, func(n *node) bool { return n.meta != nil }) <= 1
	silent := map[string]*node{}
	for _, n := range c.view.nodes {
		if n.record == nil || n.meta != nil || n.member.Up() {
			continue
		}
		silent[n.record.GetAddress()] = n
		if n.member == nil && !n.blocked { // nothing else may dial it; the next view has the result
			askStatus(c.ctx, actor.NewPID(n.record.GetAddress(), c.cfg.Meta.GetId()), func(*consensus.Status, error) {})
		}
	}
	if !alone && len(silent) == 0 {
		next()
		return
	}
	ask(c.ctx, c.cfg.Remote, &remote.GetStatus{}, statusTimeout, func(res any, _ error) {
		if st, ok := res.(*remote.Status); ok {
			for i := range st.Peers {
				switch p := &st.Peers[i]; {
				case p.State == remote.PeerConnected:
				case alone && strings.Contains(p.LastError, "by the peer (blocked)"):
					c.view.refusal = clip(p.Address + ": " + p.LastError)
				case silent[p.Address] != nil:
					silent[p.Address].foreign = strings.Contains(p.LastError, "(cluster)")
					silent[p.Address].tooOld = strings.Contains(p.LastError, "closed here (too_old)")
				}
			}
		}
		next()
	})
}

// read queries this node's metadata. After an error, which ends the collection, the result is nil.
func read[T proto.Message](c *collection, query proto.Message, then func(result T, index uint64)) {
	ask(c.ctx, cmp.Or(c.cfg.Metadata, c.cfg.Meta), consensus.NewStaleQuery(query), pageTimeout, func(res any, err error) {
		answer, _ := res.(*consensus.Answer)
		var result T
		result, c.view.Err = consensus.Reply[T](res, err)
		if errors.Is(err, actors.ErrTimeout) {
			c.view.Err = &client.Error{Code: client.CodeTimeout, Message: "this node's metadata did not answer in time", Cause: err}
		}
		then(result, answer.GetIndex())
	})
}

// readNodes waits until this node has applied what the others have committed. A linearizable read
// would do the same, but it would unquiesce the group.
func (c *collection) readNodes(next func()) {
	v := c.view
	var try func(left int)
	try = func(left int) {
		read(c, &metadata.ListNodes{}, func(list *metadata.NodeList, index uint64) {
			if v.Err == nil && index < v.metadataCommit() && left > 0 && !c.late() {
				c.after(catchUpPause, func() { try(left - 1) })
				return
			}
			v.Records, v.index = list.GetNodes(), index
			for _, record := range v.Records {
				if !record.GetClient() || record.GetNodeId() == c.cfg.NodeID {
					v.addNode(record.GetNodeId()).record = record
				}
			}
			next()
		})
	}
	try(catchUpTries)
}

func (c *collection) readBlocked(next func()) {
	read(c, &metadata.ListConfig{Prefix: joining.BlockedPrefix}, func(list *metadata.ConfigList, _ uint64) {
		for _, entry := range list.GetEntries() {
			if id, ok := joining.BlockedNode(entry.GetKey()); ok {
				c.view.node(id).blocked = true
			}
		}
		next()
	})
}

// readTopics takes the topics from the partition manager's copy of the metadata, whose records it can share. A query
// would make the metadata's actor encode them all. It is needed only if that copy is missing or behind.
func (c *collection) readTopics(next func()) {
	read(c, &metadata.GetDigest{}, func(digest *metadata.StateDigest, index uint64) {
		if c.view.Err != nil {
			next()
			return
		}
		ask(c.ctx, c.ctx.ActorSystem().NewLocalPID(actors.NameRing), &nodeview.AwaitTopics[metadata.State]{}, copyTimeout, func(res any, _ error) {
			// An entry without a command raises only the group's index, and leaves the digest as it is.
			a, ok := res.(*nodeview.TopicsAnswer[metadata.State])
			if !ok || a.State == nil || a.Index < index && a.State.Digest() != digest.GetDigest() {
				c.queryTopics(next)
				return
			}
			for t := range a.State.Topics() {
				partitions := slices.AppendSeq(make([]*metadata.Partition, 0, t.Partitions), a.State.PartitionsOf(t.Name))
				c.view.Topics = append(c.view.Topics, &metadata.TopicView{Topic: t, Partitions: partitions})
			}
			next()
		})
	})
}

func (c *collection) queryTopics(next func()) {
	read(c, &metadata.ListTopics{After: last(c.view.Topics).GetTopic().GetName()}, func(list *metadata.TopicList, _ uint64) {
		c.view.Topics = append(c.view.Topics, list.GetTopics()...)
		if list.GetMore() && len(list.GetTopics()) > 0 {
			c.queryTopics(next)
			return
		}
		next()
	})
}

func (c *collection) readKinds(next func()) {
	read(c, &metadata.ListKinds{After: last(c.view.Kinds).GetKind().GetName()}, func(list *metadata.KindList, _ uint64) {
		c.view.Kinds = append(c.view.Kinds, list.GetKinds()...)
		if list.GetMore() && len(list.GetKinds()) > 0 {
			c.readKinds(next)
			return
		}
		next()
	})
}

func last[T any](items []*T) *T {
	if len(items) == 0 {
		return nil
	}
	return items[len(items)-1]
}

func (c *collection) askForReports(next func()) {
	c.eachNode(func(n *node) bool { return n.meta != nil }, func(n *node, done func()) {
		c.askForReport(n, "", done)
	}, next)
}

func (c *collection) askForReport(n *node, after string, done func()) {
	receive := func(r *Report) {
		for _, replica := range r.GetReplicas() {
			c.view.addReplica(n, replica)
		}
		n.problems = append(n.problems, r.GetProblems()...)
		n.tcpFailures = append(n.tcpFailures, r.GetTcpFailures()...)
		c.view.addProgram(n, r.GetProgram(), c.reporter.program())
		n.generation = max(n.generation, r.GetGeneration())
		n.tokens = cmp.Or(r.GetTokens(), n.tokens)
		n.stopping = n.stopping || r.GetStopping()
		switch end := last(r.GetReplicas()).GetGroup(); {
		case r == nil || r.GetFailed():
		case !r.GetMore():
			n.reported = true
		case end > after:
			c.askForReport(n, end, done)
			return
		}
		done()
	}
	request := &GetReport{After: after}
	if n.program == nil && c.view.singleGroup == "" {
		request.Program = c.reporter.program().hash
	}
	switch {
	case c.late():
		done()
	case n.id == c.cfg.NodeID:
		c.reporter.report(c.ctx, request, receive)
	default:
		ask(c.ctx, c.pid(n, actors.NameHealth), request, pageTimeout, func(res any, _ error) {
			r, _ := res.(*Report)
			receive(r)
		})
	}
}

// askReplica replaces a sighting by a new one.
func (c *collection) askReplica(s sighting, done func()) {
	if c.late() {
		done()
		return
	}
	askStatus(c.ctx, c.pid(s.node, actors.RaftName(s.Group)), func(st *consensus.Status, _ error) {
		r := replicaOf(s.Group, st)
		r.Waits, r.WaitedMs, r.Obstacle = s.Waits, s.WaitedMs, s.Obstacle
		c.view.addReplica(s.node, r)
		done()
	})
}

func (c *collection) judgeAndRecheck(next func()) {
	c.view.judge()
	var again []sighting
	groups := 0
	for _, g := range c.view.Groups {
		if g.disagrees() && groups < recheckMax {
			groups++
			again = append(again, g.seen...)
		}
	}
	if groups == 0 {
		next()
		return
	}
	again = slices.DeleteFunc(again, func(s sighting) bool { return s.Id == 0 })
	c.after(recheckPause, func() {
		fanout.Each(again, window, c.askReplica, func() {
			c.view.judge()
			next()
		})
	})
}

// recheckObstacles asks again for the reports of leaders that don't serve. After an election and at
// the end of a split, a pause of some milliseconds is normal.
func (c *collection) recheckObstacles(next func()) {
	again := map[*node]bool{}
	for _, g := range c.view.Groups {
		if g.obstacle() != "" && g.leader.Obstacle != "" && g.leader.node.serves(g.Kind) {
			again[g.leader.node] = true
		}
	}
	if len(again) == 0 || c.late() {
		next()
		return
	}
	c.after(recheckPause, func() {
		c.eachNode(func(n *node) bool { return again[n] }, func(n *node, done func()) {
			known := n.problems
			c.askForReport(n, "", func() {
				n.problems = known
				done()
			})
		}, func() {
			c.view.judge()
			next()
		})
	})
}
