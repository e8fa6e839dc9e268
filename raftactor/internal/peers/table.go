package peers

import (
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
)

// Max is how many replicas are remembered. Members of the group are remembered beyond it; they are few.
const Max = 1024

// Table has the addresses of replicas, and what was last heard from them. An address that the membership has announced
// comes before any other. Reset the table before use.
type Table struct {
	Full actors.Counter // counts replicas that are not remembered

	announced            *nodeview.Addresses
	shared               bool // announced is the node's, and only read here
	replicas             map[uint64]*replica
	addresses, instances int // how many replicas have one
}

type replica struct {
	address  string
	node     uint64
	instance uint64 // of the peer's group actor
	wasHeard bool
	heard    time.Duration
}

// get returns what is known about a replica.
func (t *Table) get(id uint64) replica {
	if r := t.replicas[id]; r != nil {
		return *r
	}
	return replica{}
}

// entry returns the entry of a replica, and adds it if necessary.
func (t *Table) entry(id uint64) *replica {
	r := t.replicas[id]
	if r == nil {
		r = &replica{}
		t.replicas[id] = r
	}
	return r
}

// Reset forgets instances and when replicas were heard. Addresses stay valid.
func (t *Table) Reset() {
	kept := make(map[uint64]*replica)
	for id, r := range t.replicas {
		if r.address != "" {
			kept[id] = &replica{address: r.address, node: r.node}
		}
	}
	t.replicas, t.addresses, t.instances = kept, len(kept), 0
}

// ForgetUnannounced is Reset, and also forgets all replicas that the membership did not announce.
func (t *Table) ForgetUnannounced() {
	t.replicas = nil
	t.Reset()
}

// Address returns the address of a replica's node, "" if it is unknown.
func (t *Table) Address(replica uint64) string { return t.locate(replica).Address }

// Node returns the node id of a replica, 0 if it is unknown.
func (t *Table) Node(replica uint64) uint64 { return t.locate(replica).Node }

func (t *Table) locate(replica uint64) nodeview.Address {
	if at, ok := t.announced.Of(replica); ok {
		return at
	}
	r := t.get(replica)
	return nodeview.Address{Node: r.node, Address: r.address}
}

// Announced reports whether the membership announced that a replica runs on a node.
func (t *Table) Announced(replica, node uint64) bool {
	at, ok := t.announced.Of(replica)
	return ok && at.Node == node
}

// Instance returns the last instance of a replica that was heard, 0 if there is none.
func (t *Table) Instance(replica uint64) uint64 { return t.get(replica).instance }

// HasInstanceSpace reports whether the instance of another replica can be remembered.
func (t *Table) HasInstanceSpace() bool { return t.instances < Max }

// SetInstance sets the instance that a replica sends with, which is not 0.
func (t *Table) SetInstance(replica, instance uint64) {
	r := t.entry(replica)
	if r.instance == 0 {
		t.instances++
	}
	r.instance = instance
}

// Hear notes a message of a replica, and the address that its connection showed.
func (t *Table) Hear(replica, node uint64, address string, now time.Duration) {
	r := t.entry(replica)
	r.wasHeard, r.heard = true, now
	if t.hasSpace(replica) {
		t.setAddress(r, node, address)
	}
}

// LastHeard returns when a replica was last heard.
func (t *Table) LastHeard(replica uint64) (at time.Duration, ok bool) {
	r := t.get(replica)
	return r.heard, r.wasHeard
}

// RestartSilence counts the silence of replicas from now on. Those that were never heard stay so.
func (t *Table) RestartSilence(replicas []uint64, now time.Duration) {
	for _, id := range replicas {
		if r := t.replicas[id]; r != nil && r.wasHeard {
			r.heard = now
		}
	}
}

// SetMembers sets the addresses of members of the group.
func (t *Table) SetMembers(peers []*consensus.Peer) {
	for _, p := range peers {
		t.setAddress(t.entry(p.GetReplica()), p.GetNodeId(), p.GetAddress())
	}
}

func (t *Table) setAddress(r *replica, node uint64, address string) {
	if address == "" {
		return
	}
	if r.address == "" {
		t.addresses++
	}
	r.address, r.node = address, node
}

func (t *Table) hasSpace(replica uint64) bool {
	if t.addresses < Max || t.Address(replica) != "" {
		return true
	}
	t.Full.Add(1)
	return false
}

// Update takes addresses from an event of the membership actor. It reports whether it has used the message. A replica
// with a membership actor gets the addresses of its whole node instead, and then needs no events.
func (t *Table) Update(m any) bool {
	if addresses, ok := m.(*nodeview.Addresses); ok { // from now on, the table reads the node's
		t.announced, t.shared = addresses, true
		return true
	}
	if t.shared {
		return false
	}
	if t.announced == nil {
		t.announced = new(nodeview.Addresses)
	}
	return t.announced.Apply(m)
}
