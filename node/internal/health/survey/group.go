package survey

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Group is what has been observed of a Raft group.
type Group struct {
	Name      string
	Kind      *metadata.Kind          // nil for the metadata and for a group of the app
	Partition *metadata.KindPartition // nil if Kind is
	State     client.GroupState

	seen   []sighting
	leader sighting // the replica that leads in the highest term; empty if none does
	config *Replica // the replica whose voters count; nil if none knows any
	voters []member
	wanted []member // the voters, unless the metadata says which are wanted
	target int      // the number of voters that the group should have with the present nodes
}

// member is a replica that votes, or should.
type member struct {
	node     *node
	replica  uint64
	standing standing
}

// standing says what a replica contributes to its group. The worst comes first.
type standing int

const (
	dataLost standing = iota
	nodeDown
	halted
	unobserved
	detached // it runs, but doesn't follow the leader
	leaving
	catchingUp
	caughtUp
)

var standingTexts = [...]string{
	dataLost:   "has lost its data",
	nodeDown:   "is down",
	halted:     "has a halted replica",
	unobserved: "does not answer",
	detached:   "follows no leader",
	leaving:    "is about to stop",
	catchingUp: "catches up",
	caughtUp:   "has caught up",
}

func (m member) String() string {
	return fmt.Sprintf("node %d %s", m.node.id, standingTexts[m.standing])
}

func atLeast(s standing) func(member) bool { return func(m member) bool { return m.standing >= s } }
func below(s standing) func(member) bool   { return func(m member) bool { return m.standing < s } }

// judge derives the groups from what was collected.
func (v *View) judge() {
	meta := v.observe(&Group{Name: v.ownGroup()})
	candidates := count(meta.seen, func(s sighting) bool {
		return !s.node.record.GetDrain() || slices.Contains(meta.config.GetVoters(), s.Id)
	})
	meta.target = max(meta.target, min(v.local.TargetVoters, candidates))
	meta.State = meta.state()
	v.Groups = []*Group{meta}
	v.partitions = map[string][]*Group{}
	v.current = v.Err == nil && meta.works() && v.index >= v.metadataCommit()
	v.judgeTopics()
	for _, k := range v.Kinds {
		kind := k.GetKind()
		takers := count(v.nodes, func(n *node) bool { return n.takes(kind) })
		for _, p := range k.GetPartitions() {
			g := v.observe(&Group{Name: kind.Group(p).Name(), Kind: kind, Partition: p})
			g.target = min(int(kind.GetReplicationFactor()), max(takers, len(g.wanted)))
			v.Groups = append(v.Groups, g)
			v.partitions[kind.GetName()] = append(v.partitions[kind.GetName()], g)
		}
	}
	for _, name := range v.appGroups() {
		if g := v.observe(&Group{Name: name}); len(g.voters) > 0 {
			v.Groups = append(v.Groups, g)
		}
	}
	complete := !slices.ContainsFunc(v.nodes, func(n *node) bool { return n.mayRun() && !n.reported })
	for _, g := range v.Groups[1:] {
		g.State = g.state()
		// This node may be the one that is cut off, and a silent node may have the voters.
		if !v.current && !g.works() || !complete && g.isEmpty() {
			g.State = client.GroupUnknown
		}
	}
}

// metadataCommit returns the highest commit index that a node has reported.
func (v *View) metadataCommit() uint64 {
	var commit uint64
	for _, n := range v.nodes {
		if n.meta.GetHalted() == "" {
			commit = max(commit, n.meta.GetCommit())
		}
	}
	return commit
}

func (v *View) appGroups() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(v.replicas)), func(name string) bool { return !isAppGroup(name) || name == v.singleGroup })
}

// takes reports whether the node can get replicas of a kind.
func (n *node) takes(k *metadata.Kind) bool {
	return n.takesReplicas() && (k.GetType() != metadata.KindMachine || n.serves(k))
}

func (n *node) takesReplicas() bool {
	return n.member.Up() && n.record.GetWeight() > 0 && !n.record.GetDrain()
}

func (n *node) serves(k *metadata.Kind) bool {
	return slices.Contains(n.record.GetKinds(), k.GetName())
}

// observe finds the leader and the members of a group.
func (v *View) observe(g *Group) *Group {
	g.seen = v.replicas[g.Name]
	for _, s := range g.seen {
		if s.Id != 0 && s.Id == s.Leader && s.Term >= g.leader.GetTerm() {
			g.leader = s
		}
		if len(s.Voters) > 0 && s.Applied >= g.config.GetApplied() {
			g.config = s.Replica
		}
	}
	g.config = cmp.Or(g.leader.Replica, g.config)
	for i, id := range g.config.GetVoters() {
		g.voters = append(g.voters, g.member(v.node(g.config.VoterNodes[i]), id))
	}
	slices.SortStableFunc(g.voters, func(a, b member) int { return cmp.Compare(a.node.id, b.node.id) })
	for _, r := range g.Partition.GetReplicas() {
		g.wanted = append(g.wanted, g.member(v.node(r.GetNodeId()), r.GetReplica()))
	}
	if g.Partition == nil {
		g.wanted = g.voters
	}
	g.target = len(g.wanted)
	return g
}

// member judges a replica by its own answer and by the leader's. The leader's alone would not do,
// because a quiesced leader doesn't notice that a follower has exited.
func (g *Group) member(n *node, replica uint64) member {
	var r *Replica
	if i := slices.IndexFunc(g.seen, func(s sighting) bool { return s.node == n }); i >= 0 {
		r = g.seen[i].Replica
	}
	m := member{node: n, replica: replica, standing: caughtUp}
	switch {
	case n.hasLost(replica) && r.GetId() != replica:
		m.standing = dataLost
	case r == nil && !n.mayRun():
		m.standing = nodeDown
	case r.GetHalted() != "":
		m.standing = halted
	case r == nil || r.Id != replica:
		m.standing = unobserved
	case g.leader.Replica == nil || r.Term != g.leader.Term || r.Leader != g.leader.Id:
		m.standing = detached
	case n.stopping:
		m.standing = leaving
	case !hasCaughtUp(r, g.leader.Replica):
		m.standing = catchingUp
	}
	return m
}

func hasCaughtUp(r, leader *Replica) bool {
	return slices.Contains(r.Voters, r.Id) && slices.Contains(leader.Voters, r.Id) && !slices.Contains(leader.Behind, r.Id) &&
		!r.Loading && r.Applied+maxLagEntries >= r.Commit && r.ApplyLagMs <= maxApplyLag.Milliseconds() &&
		(!leader.Quiesced || r.LastIndex >= leader.Commit)
}

// hasQuorum reports whether the voters that match are a majority, of each part of a joint
// configuration. If no replica knows the voters, the wanted ones stand in for them.
func (g *Group) hasQuorum(matches func(member) bool) bool {
	if len(g.voters) == 0 {
		return isMajority(g.wanted, matches)
	}
	if len(g.config.Outgoing) == 0 {
		return isMajority(g.voters, matches)
	}
	inPart := func(part []uint64) bool {
		return 2*count(g.voters, func(m member) bool { return matches(m) && slices.Contains(part, m.replica) }) > len(part)
	}
	return inPart(g.config.Incoming) && inPart(g.config.Outgoing)
}

func isMajority(members []member, matches func(member) bool) bool {
	return 2*count(members, matches) > len(members)
}

// works reports whether a quorum follows the leader.
func (g *Group) works() bool { return g.hasQuorum(atLeast(leaving)) }

// silentLeader returns the node of a leader that did not answer, but may run, and that is followed
// by enough voters to make a quorum with it. Only the link to it may be broken. It returns 0 if
// there is no such node.
func (g *Group) silentLeader() uint64 {
	if g.works() {
		return 0
	}
	var term uint64
	for _, s := range g.seen {
		term = max(term, s.Term)
	}
	for _, leader := range g.voters {
		follows := func(m member) bool {
			return m == leader || slices.ContainsFunc(g.seen, func(s sighting) bool {
				return s.Id == m.replica && s.Leader == leader.replica && s.Term == term && s.Halted == ""
			})
		}
		if leader.standing == unobserved && !leader.node.reported && g.hasQuorum(follows) {
			return leader.node.id
		}
	}
	return 0
}

// obstacle says why a partition serves no requests although a quorum follows its leader. It returns
// "" if it does, and for a partition that has no keys yet.
func (g *Group) obstacle() string {
	switch {
	case g.Kind == nil || g.Partition.GetFilling() || !g.works():
		return ""
	case !g.leader.node.serves(g.Kind):
		return "it doesn't run the kind"
	case g.Kind.GetType() == metadata.KindMachine: // its replicas need no server
		return ""
	}
	return clip(g.leader.Obstacle)
}

func (g *Group) state() client.GroupState {
	if g.obstacle() != "" {
		return client.GroupLeaderless
	}
	return g.stateOfReplicas()
}

// isIncomplete reports whether it is worth waiting for the group before the next node is stopped.
// It is not for a kind that no node runs, because the next restart may be the one that brings it.
func (g *Group) isIncomplete() bool {
	if g.obstacle() != "" && !g.leader.node.serves(g.Kind) {
		return g.stateOfReplicas() != client.GroupHealthy
	}
	return g.State != client.GroupHealthy
}

func (g *Group) stateOfReplicas() client.GroupState {
	switch {
	case len(g.wanted) == 0:
		return client.GroupUnknown
	case !g.hasQuorum(atLeast(unobserved)), g.isEmpty():
		return client.GroupLost
	case !g.hasQuorum(atLeast(detached)), g.silentLeader() != 0:
		return client.GroupUnknown
	case !g.works():
		return client.GroupLeaderless
	case len(g.voters) < g.target || slices.ContainsFunc(g.voters, below(caughtUp)):
		return client.GroupUnderReplicated
	case g.moves():
		return client.GroupMoving
	}
	return client.GroupHealthy
}

// isEmpty reports whether only new replicas were seen of a group that has existed. They wait to be
// added, and no voter is there to do it.
func (g *Group) isEmpty() bool {
	settled := g.Partition.GetSettledVersion()
	return len(g.voters) == 0 && settled > 0 && settled < g.Partition.GetVersion() &&
		!slices.ContainsFunc(g.seen, func(s sighting) bool { return s.Id == 0 }) && g.hasQuorum(atLeast(detached))
}

// moves reports whether the voters are going to change, or have not finished changing.
func (g *Group) moves() bool {
	return g.Partition.GetSettledVersion() < g.Partition.GetVersion() || len(g.config.GetOutgoing()) > 0 ||
		g.leader.GetChangePending() || len(g.voters) != g.target || !slices.Equal(g.voters, g.wanted)
}

// disagrees reports whether all voters run, but not all follow the leader and have caught up.
func (g *Group) disagrees() bool {
	return !slices.ContainsFunc(g.voters, below(detached)) && slices.ContainsFunc(g.voters, below(caughtUp))
}

func (g *Group) isDown() bool {
	return g.State == client.GroupLost || g.State == client.GroupLeaderless && !g.works()
}

// members returns the voters, and then the wanted replicas. Most are in it twice.
func (g *Group) members() []member { return slices.Concat(g.voters, g.wanted) }

// title returns the name of the group as the commands show it.
func (g *Group) title() string {
	switch {
	case g.Kind != nil:
		return fmt.Sprintf("%s/%d", g.Kind.GetName(), g.Partition.GetPartition())
	case g.Name == actors.GroupMeta:
		return "the metadata"
	}
	return "group " + clip(g.Name)
}

// detail says why the group is not healthy. It returns "" if it is.
func (g *Group) detail() string {
	if g.State == client.GroupHealthy {
		return ""
	}
	if len(g.wanted) == 0 || g.isEmpty() {
		return "no replica with its data answers"
	}
	if obstacle := g.obstacle(); obstacle != "" {
		return fmt.Sprintf("node %d leads, but %s", g.leader.node.id, obstacle)
	}
	worst := slices.MinFunc(g.suspects(), func(a, b member) int { return cmp.Compare(a.standing, b.standing) })
	switch {
	case worst.standing < detached, worst.standing < caughtUp && slices.Contains(g.voters, worst):
		return worst.String()
	case g.Partition != nil && g.Partition.GetSettledVersion() == 0:
		return "it is being created"
	case len(g.voters) > g.target:
		return fmt.Sprintf("it has %d voters, and should have %d", len(g.voters), g.target)
	case len(g.voters) < g.target:
		return fmt.Sprintf("it has %d of %d voters", len(g.voters), g.target)
	}
	return cmp.Or(clip(g.leader.GetWaits()), "its replicas move")
}

// suspects returns the members that may explain why the group is not healthy. Only voters elect a
// leader. A voter also speaks for its node, because after a recovery or a restore the metadata still
// wants the replica that the node had in the old cluster.
func (g *Group) suspects() []member {
	if len(g.voters) > 0 && !g.works() {
		return g.voters
	}
	others := slices.DeleteFunc(slices.Clone(g.wanted), func(wanted member) bool {
		return slices.ContainsFunc(g.voters, func(voter member) bool { return voter.node.id == wanted.node.id })
	})
	return slices.Concat(g.voters, others)
}

func (g *Group) example() string { return fmt.Sprintf("%s (%s)", g.title(), g.detail()) }

// nodeIDs returns the nodes of the members that match, each once and in ascending order.
func nodeIDs(members []member, matches func(member) bool) []uint64 {
	ids := []uint64{}
	for _, m := range members {
		if matches(m) {
			ids = append(ids, m.node.id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Describe returns the partition of a kind as the API shows it.
func (g *Group) Describe() client.KindPartition {
	p := g.Partition
	out := client.KindPartition{
		Partition: p.GetPartition(),
		Replicas:  nodeIDs(g.wanted, atLeast(dataLost)),
		Voters:    nodeIDs(g.voters, atLeast(dataLost)),
		Down:      nodeIDs(g.wanted, func(m member) bool { return !m.node.member.Up() }),
		Moving:    p.GetSettledVersion() < p.GetVersion(),
		Reason:    p.GetReason(),
		State:     g.State,
		CaughtUp:  nodeIDs(g.voters, atLeast(caughtUp)),
		Halted:    nodeIDs(g.members(), func(m member) bool { return m.standing == halted }),
		Detail:    g.detail(),

		Modulus: g.Kind.Modulus(p), Filling: p.GetFilling(), SplitReason: p.GetSplitReason(),
	}
	if g.works() {
		out.Leader = g.leader.node.id
	}
	return out
}

// Partitions returns the groups of a kind.
func (v *View) Partitions(kind string) []*Group { return v.partitions[kind] }

func (v *View) filter(matches func(*Group) bool) []*Group {
	var out []*Group
	for _, g := range v.Groups {
		if matches(g) {
			out = append(out, g)
		}
	}
	return out
}

// Count counts groups by their states.
func Count(groups []*Group) client.GroupCounts {
	in := func(state client.GroupState) int {
		return count(groups, func(g *Group) bool { return g.State == state })
	}
	return client.GroupCounts{
		Healthy:         in(client.GroupHealthy),
		Moving:          in(client.GroupMoving),
		UnderReplicated: in(client.GroupUnderReplicated),
		Leaderless:      in(client.GroupLeaderless),
		Lost:            in(client.GroupLost),
		Unknown:         in(client.GroupUnknown),
	}
}
