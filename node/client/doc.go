// Package client is the HTTP client of a node's admin API. The server in package admin uses the same types for requests
// and answers. Apps need this package only to reach a cluster from outside.
//
// [New] returns a [Client] for the addresses of any nodes of a cluster. Its methods ask the first node that answers. Each request is one method.
//
//	state of the cluster  Status, Ready, Members, Peers, KeyOwner, Events
//	configuration         GetConfig, PutConfig, CompareAndSetConfig, DeleteConfig, ListConfig, WatchConfig
//	coordination          Coordination(): transactions, leases, locks, elections; for operators Leases() and Locks()
//	topics and kinds      Topics, CreateTopic, DeleteTopic, Kinds, DeleteKind, Plan, Explain
//	topics in use         WatchTopics, UpdateTopic, AddPartitions, ReassignPartition, CancelMove, ElectLeader
//	keys of kinds         Call, Transact, KindEvents; with your Go types, pass the client to ringactor.Via
//	nodes                 Drain, Undrain, RemoveMember, BlockNode, UnblockNode
//	Raft groups           Raft, Group(name): Status, TransferLeadership, TakeSnapshot, ChangeMember
//	certificates          Certificates(): Request, Install, PutBundle, TakeBundle
//	support               Backup, DebugBundle, CheckPerformance, SetLogLevel
//
// Most answers about durable kinds and limits, such as [Pending], are aliases. Their fields are documented
// in package [github.com/hupe1980/rivven-cluster/actors/inspection].
//
// Guarantees:
//
//   - Every failed request returns an [*Error] with a stable [Code]: errors.Is(err, client.CodeNotFound).
//   - If a node can't answer a read, the client asks the next one. It does the same for a write only if the write certainly had no effect.
//     A write with an unknown outcome returns CodeUnknownOutcome and is never repeated,
//     except for the grant and the end of a lease, the release of a lock and a Call with a request id, which do no harm twice.
//   - Later requests avoid a node that was silent or couldn't reach the others, even if the request had no time left for another node.
//   - A proxy's error leaves the outcome of a write unknown, unless its status rejects the request's address, form or credentials.
//   - The size of answers is limited, redirects are not followed, and a token is sent without TLS only to this machine.
package client
