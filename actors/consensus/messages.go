package consensus

import "google.golang.org/protobuf/proto"

// NewPropose returns a proposal without a client session. Sending it again may apply the command again.
//
// If the command can't be encoded, for example because a string isn't UTF-8, the group answers with [ErrInvalid]. The same
// holds for the other proposals, and for queries.
func NewPropose(command proto.Message) *Propose { return &Propose{Command: packCommand(command)} }

// NewProposeOnce returns a proposal with a sequence number of a client session. However often it is sent, the command is applied at most once.
func NewProposeOnce(session, sequence uint64, command proto.Message) *Propose {
	return &Propose{Id: &ProposalID{Session: session, Sequence: sequence}, Command: packCommand(command)}
}

// SessionWindow is the number of results that the group remembers for a client session, those of the highest sequence numbers. A client must not have more proposals in
// flight in one session, or the older ones may fail with [ErrSessionExpired].
const SessionWindow = 64

// NewQuery returns a linearizable read.
func NewQuery(request proto.Message) *Query { return &Query{Request: packRequest(request)} }

// NewStaleQuery returns a read of the state of the replica that receives it, which may be behind the leader's.
func NewStaleQuery(request proto.Message) *Query {
	return &Query{Request: packRequest(request), Stale: true}
}
