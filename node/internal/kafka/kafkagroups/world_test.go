//go:build long

package kafkagroups_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const (
	worldPartitions = 8
	worldSession    = 3 * time.Second
	worldTime       = 25 * time.Second
)

// TestGroups runs dynamic, static and cooperative members through faults. Each request goes to a random node, as it does
// behind one balanced address. The members come, leave, die, restart, and return after a pause as if nothing had happened.
func TestGroups(t *testing.T) {
	chaos := testkit.Mixed
	chaos.Transfer, chaos.Split = 10*time.Second, 40*time.Second
	testkit.Run(t, testkit.Scenario{
		Kinds: kafkagroups.CheckedKinds(t), For: worldTime, Chaos: chaos, Parallel: true,
		Setup: func(w *testkit.World) {
			r := w.Rand("groups")
			var groups []*groupModel
			for _, name := range []string{"billing", "ünï/code"} {
				g := newGroupModel(w, name)
				groups = append(groups, g)
				for i := range 2 + r.IntN(3) {
					instance := ""
					if r.IntN(3) == 0 {
						instance = fmt.Sprint("instance-", i)
					}
					w.After(time.Duration(r.Int64N(int64(worldTime/2))), func() { g.start(instance) })
				}
			}
			w.Eventually(groupsSettle, time.Minute, func(testkit.View) error {
				return errors.Join(groups[0].settled(), groups[1].settled())
			})
			awaitSilences(w, &groups[0].silence, &groups[1].silence)
		},
	})
}

// member is one process of a consumer.
type member struct {
	*groupModel
	r   *rand.Rand
	who *groupspb.Caller
	// owned are its partitions. hasRead says that it has read the offsets after the faults, and found the group stable.
	owned           []byte
	isGone, hasRead bool
}

func (g *groupModel) start(instance string) {
	m := &member{groupModel: g, r: g.w.Rand(fmt.Sprint(g.name, len(g.members))), who: &groupspb.Caller{Instance: instance}}
	g.members = append(g.members, m)
	g.w.Go("member", func(ctx context.Context) {
		for !m.isGone && !g.isSettled && m.sleep(ctx, 200*time.Millisecond) {
			if m.join(ctx) {
				m.consume(ctx)
			}
		}
	})
}

func (m *member) sleep(ctx context.Context, most time.Duration) bool {
	return testkit.Sleep(ctx, most/2+time.Duration(m.r.Int64N(int64(most/2)))) == nil
}

// client waits for a node that runs.
func (m *member) client(ctx context.Context) *kafkagroups.Client {
	for {
		n := m.w.Node(1 + m.r.IntN(len(m.w.Nodes())))
		if n.Up() && n.Running() != nil || !m.sleep(ctx, 50*time.Millisecond) {
			return kafkagroups.NewClient(n.System()).For("team")
		}
	}
}

// mustJoin does what Kafka's clients do about an error, and reports whether the member has to join again.
func (m *member) mustJoin(err error) bool {
	code, isCode := errors.AsType[kafkagroups.Code](err)
	switch code {
	case kafkagroups.UnknownMember:
		m.who.Member, m.owned = "", nil
	case kafkagroups.Fenced:
		m.isGone = true
		if !slices.ContainsFunc(m.members, func(o *member) bool { return !o.isGone && o.who.Instance == m.who.Instance }) {
			m.start(m.who.Instance) // a join of its own whose answer was lost has taken its place
		}
	case 0, kafkagroups.Rebalancing, kafkagroups.IllegalGeneration:
	default:
		m.w.Fail("groups: a correct client gets no fatal code", "%v", err)
	}
	return isCode
}

func (m *member) join(ctx context.Context) bool {
	m.hasRead = false
	a, err := m.client(ctx).Join(ctx, m.name, kafkagroups.Join{
		Member: m.who.Member, Instance: m.who.Instance, Client: "test", Session: worldSession, Rebalance: 2 * worldSession,
		ProtocolType: "consumer", Protocols: []kafkagroups.Protocol{{Name: "cooperative", Metadata: m.owned}},
		WantsInvitation: m.r.IntN(4) > 0,
	})
	if errors.Is(err, kafkagroups.MemberIDRequired) {
		m.who.Member = a.Member
		return false
	} else if err != nil {
		m.mustJoin(err)
		return false
	}
	m.who = &groupspb.Caller{Member: a.Member, Instance: m.who.Instance, Generation: a.Generation}
	m.noteJoin(m.who)
	// A leader whose answer is lost assigns again, and may come to another result.
	for isLost := true; isLost && ctx.Err() == nil; {
		sync := &groupspb.Sync{Caller: m.who}
		if a.Leader == a.Member {
			sync.Assignments = m.assign(a.Members)
		}
		synced, err := m.client(ctx).Sync(ctx, m.name, sync)
		if m.mustJoin(err) {
			return false
		}
		if isLost = err != nil || m.r.IntN(5) == 0; isLost {
			m.sleep(ctx, 200*time.Millisecond)
			continue
		}
		m.noteAssignment(m.who, synced.Assignment)
		hasRevoked := slices.ContainsFunc(m.owned, func(p byte) bool { return !slices.Contains(synced.Assignment, p) })
		m.owned = synced.Assignment
		return !hasRevoked
	}
	return false
}

// assign is cooperative: a partition that has to move gets no owner in this generation, and its old owner joins again.
func (m *member) assign(members []*groupspb.MemberView) []*groupspb.Assignment {
	all := make([]*groupspb.Assignment, len(members))
	for i, view := range members {
		all[i] = &groupspb.Assignment{Member: view.Id}
	}
	var free []byte
	for p := range byte(worldPartitions) {
		switch i := slices.IndexFunc(members, func(v *groupspb.MemberView) bool { return slices.Contains(v.Metadata, p) }); {
		case i < 0:
			free = append(free, p)
		case len(all[i].Data)*len(members) < worldPartitions:
			all[i].Data = append(all[i].Data, p)
		}
	}
	m.r.Shuffle(len(free), func(i, j int) { free[i], free[j] = free[j], free[i] })
	for _, p := range free {
		poorest := slices.MinFunc(all, func(a, b *groupspb.Assignment) int { return len(a.Data) - len(b.Data) })
		poorest.Data = append(poorest.Data, p)
	}
	return all
}

// consume returns when the member has to join again, or is gone.
func (m *member) consume(ctx context.Context) {
	for !m.isSettled && m.sleep(ctx, time.Second) {
		if m.w.Now() < worldTime && m.misbehaves(ctx) {
			return
		}
		// Its commit comes first, so that a member which has missed a rebalance tries one.
		if len(m.owned) > 0 {
			_ = m.commit(ctx, m.client(ctx), m.who, m.owned[m.r.IntN(len(m.owned))])
		}
		isCalm := m.w.Now() > worldTime
		isRead := (isCalm || m.r.IntN(3) == 0) && m.read(ctx, m.client(ctx)) == nil
		err := m.client(ctx).Heartbeat(ctx, m.name, m.who)
		m.hasRead = isCalm && isRead && err == nil
		if m.mustJoin(err) {
			return
		}
	}
}

// misbehaves now and then does one of the things that processes do. It reports whether the member stops consuming.
func (m *member) misbehaves(ctx context.Context) bool {
	switch m.r.IntN(40) {
	case 0: // it dies for good
		m.isGone = true
	case 1: // it is replaced
		m.isGone = true
		m.start(m.who.Instance)
	case 2:
		m.isGone = true
		if codes, err := m.client(ctx).Leave(ctx, m.name, m.who); err == nil && codes[0] == 0 {
			m.noteFenced(m.who.Member)
			_ = m.commit(ctx, m.client(ctx), m.who, 0)
		}
		m.start(m.who.Instance)
	case 3: // a second process is started by mistake
		if m.who.Instance != "" {
			m.start(m.who.Instance)
		}
	case 4:
		m.sleep(ctx, 3*worldSession)
	case 5, 6: // it joins again, while a commit of its old generation is still under way
		old := m.who
		m.who = &groupspb.Caller{Member: old.Member, Instance: old.Instance, Generation: old.Generation}
		isConsuming := m.join(ctx)
		_ = m.commit(ctx, m.client(ctx), old, 0)
		return !isConsuming
	}
	return m.isGone
}
