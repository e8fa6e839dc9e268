// Package swim is not for apps; it is the SWIM membership and failure detection protocol with the Lifeguard extensions, as
// a pure state machine: no clock, no goroutine, no socket. The caller passes inputs to a Core (Start, Tick, Receive, Join,
// Resolved, Leave, UpdateTags, PeerDisconnected, PeerConnected), each with the reading of a monotonic clock. Each input
// returns an Output: messages to send, events to publish, seeds to resolve, and the time at which Tick is due.
//
//	           Tick(now)  Receive(now, from, msg)  Leave(now) …
//	                │            │                    │
//	                ▼            ▼                    ▼
//	┌──────────────────────────── Core ────────────────────────────┐
//	│ probe ─ suspicion ─ awareness     members ─ merge ─ conflict  │
//	│ gossip ─ broadcast queue          sync (digest, differences)  │
//	│ join ─ leave ─ heal ─ isolation                               │
//	└───────────────────────────────┬───────────────────────────────┘
//	                                ▼
//	        Output{Sends, Events, Resolve, Wake}
//
// Where to find what: probe.go asks members whether they are alive, suspicion.go decides
// that a member is dead, merge.go compares what members say about each other, gossip.go
// and sync.go spread it, and heal.go joins the halves of a cluster that was partitioned.
//
// Guarantees:
//   - The same configuration, random source and inputs give the same outputs.
//   - Receive never panics: malformed messages are refused and counted in
//     Stats.Refused.
//   - The work per input does not grow with the number of members N, except in
//     Members, in the shuffle of the probe order (once in N periods), and in the
//     first synchronisation of a joining node.
//   - Every table, queue and retry is bounded by a field of Config or a
//     constant of this package.
//   - In a quiet cluster a node sends one ping and one ack a period, whatever
//     the number of members.
//
// A Core is not safe for concurrent use.
//
// Sources: Das, Gupta, Motivala, "SWIM" (DSN 2002); Dadgar, Phillips, Currey,
// "Lifeguard: Local Health Awareness for More Accurate Failure Detection"
// (2017).
package swim
