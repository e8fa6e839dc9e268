package consensus

// The messages between the partition manager, which knows where replicas are wanted, and the actor [actors.NameGroups], which runs them. All are local.

// HostGroups tells the actor which groups this node has replicas of. It replaces the earlier list. The sender receives a [GroupSettled] for each group that reaches a
// wanted version while this node leads it.
type HostGroups struct {
	// Groups are those with a wanted replica on this node, in the order of their names.
	Groups []HostedGroup
	// Locate returns what is wanted of any group, also of one without a wanted replica here, and false if the group was deleted: then this node deletes its data at
	// once. For a group that it does not know yet, because the metadata are not up to date, it returns true and Version 0: then nothing changes. It is safe for
	// concurrent use.
	Locate func(group string) (HostedGroup, bool)
	// Changed, unless it is nil, names the only groups of which Groups and Locate say something else than in the sender's
	// last message. The actor then looks only at those.
	Changed []string
}

// HostedGroup is what is wanted of a group.
type HostedGroup struct {
	Group string
	// Version rises with each change of the replicas.
	Version uint64
	// SettledVersion is the last version that the group's members have reached. At 0 the group may not exist yet, and its replicas create it.
	SettledVersion uint64
	Replicas       []HostedReplica
	// Machine returns a new state machine. It is nil if this node can't run a replica. It is also set where no replica is wanted on this node, because one that is no
	// longer wanted votes until it has been removed from the group, also after a restart.
	Machine func() Machine
	// Fenced is true if a repair has replaced the group. Its replica never runs again, and its data
	// stays on the disk. Only Group is set with it.
	Fenced bool
}

// HostedReplica is a wanted replica.
type HostedReplica struct {
	Peer *Peer
	// CanLead is true if the node runs the kind and does not drain. Leadership moves to such a node.
	CanLead bool
	// Preferred is true for at most one of the replicas that can lead. Leadership moves to it while all replicas are healthy.
	Preferred bool
}

// GroupSettled reports that the members of a group that this node leads are the replicas that a version wants. It is repeated until HostGroups has that version as
// settled.
type GroupSettled struct {
	Group   string
	Version uint64
}

// GroupUnsettled reports the voters of a group that this node leads, from time to time while its
// members are not the replicas that a version wants.
type GroupUnsettled struct {
	Group   string
	Version uint64
	Voters  []uint64 // replica ids, that of the leader first
}
