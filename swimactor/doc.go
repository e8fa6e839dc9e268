// Package swimactor is the membership actor, [actors.NameSwim] on every node: a thin shell around the pure protocol in
// [github.com/hupe1980/rivven-cluster/swimactor/swim]. Apps need this package only to run membership without a node.
//
// The actor passes its messages to the protocol core as inputs, and performs the effects that the core returns:
//
//	remote ──▶ actors.Inbound ─┐                      ┌─▶ Datagram, Control, Default ──▶ peers' swim
//	Env.After ──▶ wake ────────┼─▶ shell ─▶ core ─▶ ──┼─▶ membership events ──▶ subscribers
//	app ──▶ Subscribe, Leave … ┘                      └─▶ actors.Resolve ──▶ remote
//
// To use it, spawn [Props] with a [Config], and register [WireTypes] with the remote for the actor's reserved name. Other
// actors talk to it with the messages of actors/membership.
//
// Guarantees:
//   - A subscriber receives a Snapshot first, then every event in order. Above Config.EventsPerSecondMax it receives
//     another Snapshot instead of the remaining events. Subscriptions, tags and pending replies to Leave survive a
//     restart of the actor, and every subscriber then receives another Snapshot.
//   - The sender of a message is the node that the connection authenticated. A record that is sent as the sender's own
//     must have its node id and directory id.
//   - The actor is deterministic and never blocks: time, timers and randomness come from actors.Env.
//
// Limits: 64 known peers, 131,072 subscribers, 64 pending replies to Leave, and those of swim.Config.
package swimactor
