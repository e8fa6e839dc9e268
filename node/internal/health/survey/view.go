package survey

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// View is what a node has observed of its cluster. It is immutable once it has been handed out.
type View struct {
	Members []*membership.Member
	Records []*metadata.Node
	Topics  []*metadata.TopicView
	Kinds   []*metadata.KindView
	// Groups has the metadata first, then the partitions of kinds, then the groups of the app.
	Groups []*Group
	// Err says why the members or the metadata could not be read.
	Err error

	self         uint64
	singleGroup  string // see SingleGroup
	local        Local
	nodes        []*node               // members and registered nodes, by id; other clients are only listed above
	replicas     map[string][]sighting // by group
	replicaCount int
	programs     []*program          // the one that has run the longest comes first
	partitions   map[string][]*Group // by kind
	tracked      []*trackedTopic
	ledger       *ledgerState // nil in a cluster without transactions
	now          time.Time    // when the collection began
	index        uint64       // the log index that the metadata in the view has at least
	// current is true if the view has all metadata that was committed when it was requested.
	current bool
	refusal string // why a peer refuses this node as blocked, or ""

	leaderZones map[string]string // the preferred zones, by their keys

	mayRead func(kind string) bool // nil: the reader sees no users' data
}

// node is what is known of a node. Each of its pointers may be nil.
type node struct {
	id      uint64
	member  *membership.Member
	record  *metadata.Node
	meta    *consensus.Status // the answer of its replica of the metadata, or of its observer
	blocked bool
	tooOld  bool // the last connection to it was refused for its release
	foreign bool // the last connection to it was refused for its cluster id

	clockOffset time.Duration
	clockError  time.Duration

	reported    bool   // all its replicas were asked
	generation  uint64 // of the process that has reported
	tokens      uint64 // their fingerprint, or 0
	stopping    bool
	copying     bool // it sends a snapshot
	problems    []*Problem
	tcpFailures []*TCPFailure
	program     *program
}

// sighting is a replica, and the node that described it.
type sighting struct {
	*Replica
	node    *node
	private *Replica // has only the texts that may contain users' data; nil if there are none
}

func newView(self uint64, local Local) *View {
	v := &View{self: self, local: local, replicas: map[string][]sighting{}}
	v.addNode(self)
	return v
}

func (v *View) search(id uint64) (int, bool) {
	return slices.BinarySearchFunc(v.nodes, id, func(n *node, id uint64) int { return cmp.Compare(n.id, id) })
}

// node returns a node, an empty one if the view has none with that id.
func (v *View) node(id uint64) *node {
	if i, found := v.search(id); found {
		return v.nodes[i]
	}
	return &node{id: id}
}

func (v *View) addNode(id uint64) *node {
	i, found := v.search(id)
	if !found {
		v.nodes = slices.Insert(v.nodes, i, &node{id: id})
	}
	return v.nodes[i]
}

// addReplica adds what a node said of a replica, in place of what it said before.
func (v *View) addReplica(n *node, r *Replica) {
	if len(r.Voters) != len(r.VoterNodes) {
		return
	}
	n.copying = n.copying || r.Copying
	seen := v.replicas[r.Group]
	i, found := slices.BinarySearchFunc(seen, n.id, func(s sighting, id uint64) int { return cmp.Compare(s.node.id, id) })
	if found {
		seen[i] = sightingOf(n, r)
		return
	}
	v.replicas[r.Group] = slices.Insert(seen, i, sightingOf(n, r))
	v.replicaCount++
}

func (v *View) topicPartitions() (sum int) {
	for _, t := range v.Topics {
		sum += len(t.GetPartitions())
	}
	return sum
}

// Meta returns the status of a node's replica of the metadata, or nil if it did not answer.
func (v *View) Meta(node uint64) *consensus.Status { return v.node(node).meta }

// Knows reports whether a node is a member or is registered.
func (v *View) Knows(node uint64) bool {
	_, found := v.search(node)
	return found
}

// mayRun reports whether nothing shows that the node has exited. The membership of a node that has
// just started doesn't know all others yet.
func (n *node) mayRun() bool {
	return n.member.Up() || n.member == nil && n.record.GetState() == metadata.NodeAlive
}

// hasLost reports whether the node has another data directory than that of a replica.
func (n *node) hasLost(replica uint64) bool {
	present := cmp.Or(n.meta.GetSelf().GetReplica(), n.record.GetReplica())
	return present != 0 && present != replica
}

// isUnregistered reports whether the metadata has no record of the node's present process.
func (n *node) isUnregistered() bool {
	return n.record == nil || n.hasLost(n.record.GetReplica()) || n.record.GetGeneration() < max(n.member.GetGeneration(), n.generation)
}

// featureLevel returns the level that the node announces, 0 if that is unknown.
func (n *node) featureLevel() uint32 {
	level, _ := strconv.ParseUint(n.member.GetTags()[ringactor.TagFeatureLevel], 10, 32)
	return uint32(level)
}

// IgnoreDeadLetterLogging keeps a late view out of the log.
func (*View) IgnoreDeadLetterLogging() {}
