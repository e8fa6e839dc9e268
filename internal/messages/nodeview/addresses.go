package nodeview

import (
	"maps"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
)

// Addresses says on which node each replica runs, according to the membership. One actor updates it, and any goroutine
// may read it. The zero value and nil are empty.
type Addresses struct {
	byReplica atomic.Value // a map[uint64]Address, which is never changed
}

// Address is the node of a replica.
type Address struct {
	Node    uint64
	Address string
}

// Of returns the node of a replica, and false if the membership doesn't know it.
func (a *Addresses) Of(replica uint64) (Address, bool) {
	at, ok := a.load()[replica]
	return at, ok
}

func (a *Addresses) load() map[uint64]Address {
	if a == nil {
		return nil
	}
	table, _ := a.byReplica.Load().(map[uint64]Address)
	return table
}

// Apply takes the addresses from a snapshot or an event of the membership. It reports whether the message was one of these.
func (a *Addresses) Apply(event any) bool {
	table := map[uint64]Address{}
	switch e := event.(type) {
	case *membership.Snapshot:
		for _, m := range e.GetMembers() {
			if replica, at, ok := addressOf(m); ok {
				table[replica] = at
			}
		}
		a.byReplica.Store(table)
	case interface{ GetMember() *membership.Member }:
		if replica, at, ok := addressOf(e.GetMember()); ok && a.load()[replica] != at {
			maps.Copy(table, a.load())
			table[replica] = at
			a.byReplica.Store(table)
		}
	case *membership.Isolated, *membership.Conflict:
	default:
		return false
	}
	return true
}

func addressOf(m *membership.Member) (replica uint64, at Address, ok bool) {
	directory, ok := actors.IDFromBytes(m.GetDirectoryId())
	return actors.ReplicaID(directory), Address{m.GetNodeId(), m.GetAddress()}, ok && m.GetAddress() != ""
}
