package joining

import (
	"bytes"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
)

// contactValidity is how long an answer or a report counts. After that the peer must have answered again: if its disk is lost, a cluster
// that counts it as a voter may never have a quorum.
const contactValidity = 5 * time.Second

// view is what a new node knows about others: which node answered at which address, and what each of them reported.
type view struct {
	self        *Candidate
	configured  []string                  // sorted, without this node's own address
	addressesOf map[string][]string       // by configured name: its addresses if it has several
	lookedUp    map[string]time.Duration  // by configured name: when it was last looked up
	contacts    map[string]*contact       // by address: configured ones, and those learned from the nodes at these addresses
	reports     map[actors.ID]*peerReport // by directory id
}

type contact struct {
	peer    *actors.PeerInfo // nil: no node answered
	failure string
	at      time.Duration
}

type peerReport struct {
	digest   []byte
	complete bool
	at       time.Duration // when this node asked for it
}

func newView(nodeID uint64, directory actors.ID, address string, peers []string) *view {
	v := &view{
		self:        &Candidate{NodeId: nodeID, DirectoryId: slices.Clone(directory[:]), Address: address},
		addressesOf: make(map[string][]string), lookedUp: make(map[string]time.Duration),
		contacts: make(map[string]*contact),
		reports:  make(map[actors.ID]*peerReport),
	}
	v.configured = slices.DeleteFunc(slices.Clone(peers), func(p string) bool { return p == address })
	slices.Sort(v.configured)
	v.configured = slices.Compact(v.configured)
	return v
}

// targets returns the addresses to poll, sorted: the configured ones, and learned ones that still answer.
func (v *view) targets() []string {
	out := v.configuredAddresses()
	for address := range v.contacts {
		if !slices.Contains(out, address) {
			out = append(out, address)
		}
	}
	slices.Sort(out)
	return out
}

// names reports whether a peer belongs to the nodes that this one waits for: it has, or answered at, an address that is configured or learned.
func (v *view) names(peer *actors.PeerInfo) bool {
	if slices.Contains(v.targets(), peer.Address) {
		return true
	}
	for _, c := range v.contacts {
		if c.peer != nil && c.peer.DirectoryID == peer.DirectoryID {
			return true
		}
	}
	return false
}

// addAddress adds an address that another candidate reported, up to a limit.
func (v *view) addAddress(address string, now time.Duration) {
	if _, known := v.contacts[address]; known || address == v.self.GetAddress() || len(v.contacts) >= 2*maxPeers {
		return
	}
	if slices.Contains(v.configuredAddresses(), address) {
		return
	}
	v.contacts[address] = &contact{failure: "learned from a peer, not polled yet", at: now}
}

func (v *view) setContact(address string, peer *actors.PeerInfo, why string, now time.Duration) {
	if peer == nil && !slices.Contains(v.configuredAddresses(), address) {
		delete(v.contacts, address) // a learned address that no longer answers
		return
	}
	v.contacts[address] = &contact{peer: peer, failure: why, at: now}
}

func (v *view) addReport(peer *actors.PeerInfo, r *Report, asked time.Duration) {
	if len(v.reports) >= 2*maxPeers {
		clear(v.reports) // only a peer that keeps changing its data directory gets here
	}
	v.reports[peer.DirectoryID] = &peerReport{digest: r.GetDigest(), complete: r.GetComplete(), at: asked}
}

// reachablePeers returns the peers that answered lately, one for each data directory, sorted by node id.
func (v *view) reachablePeers(now time.Duration) []*actors.PeerInfo {
	latest := make(map[actors.ID]*contact)
	for _, address := range v.targets() {
		s := v.contacts[address]
		if s == nil || s.peer == nil || now-s.at >= contactValidity || v.isSelf(s.peer) {
			continue
		}
		if other := latest[s.peer.DirectoryID]; other == nil || s.at > other.at {
			latest[s.peer.DirectoryID] = s
		}
	}
	out := make([]*actors.PeerInfo, 0, len(latest))
	for _, s := range latest {
		out = append(out, s.peer)
	}
	slices.SortFunc(out, func(a, b *actors.PeerInfo) int { return compareCandidates(candidateOf(a), candidateOf(b)) })
	return out
}

func (v *view) isSelf(p *actors.PeerInfo) bool {
	return bytes.Equal(p.DirectoryID[:], v.self.GetDirectoryId())
}

func candidateOf(p *actors.PeerInfo) *Candidate {
	return &Candidate{NodeId: p.NodeID, DirectoryId: slices.Clone(p.DirectoryID[:]), Address: p.Address}
}

// candidates returns this node and the reachable peers, sorted.
func (v *view) candidates(now time.Duration) []*Candidate {
	out := []*Candidate{v.self}
	for _, p := range v.reachablePeers(now) {
		out = append(out, candidateOf(p))
	}
	slices.SortFunc(out, compareCandidates)
	return out
}

// unreachable describes each configured address at which no node answers.
func (v *view) unreachable(now time.Duration) []string {
	var out []string
	for _, name := range v.configured {
		if v.addressesOf[name] == nil {
			out = append(out, v.describeUnreachable([]string{name}, now)...)
			continue
		}
		out = append(out, v.unreachableOfName(name, now)...)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// describeUnreachable returns the addresses at which no node answers, with the reason.
func (v *view) describeUnreachable(addresses []string, now time.Duration) []string {
	var out []string
	for _, address := range addresses {
		s := v.contacts[address]
		switch {
		case s == nil:
			out = append(out, address+": has not answered yet")
		case s.peer == nil:
			out = append(out, address+": "+s.failure)
		case now-s.at >= contactValidity:
			out = append(out, address+": no longer answers")
		}
	}
	return out
}

// disagreeing describes each peer that has not lately reported this digest and a complete view.
func (v *view) disagreeing(digest []byte, now time.Duration) []string {
	var out []string
	for _, p := range v.reachablePeers(now) {
		r := v.reports[p.DirectoryID]
		switch {
		case r == nil || now-r.at >= contactValidity:
			out = append(out, p.Address+": has not reported yet")
		case !r.complete:
			out = append(out, p.Address+": can't reach all its peers yet")
		case !bytes.Equal(r.digest, digest):
			out = append(out, p.Address+": reaches other nodes than this node does")
		}
	}
	return out
}

// initialisedPeer returns the reachable peer with the lowest node id that belongs to a cluster, or nil.
func (v *view) initialisedPeer(now time.Duration) *actors.PeerInfo {
	for _, p := range v.reachablePeers(now) {
		if p.ClusterID != "" {
			return p
		}
	}
	return nil
}
