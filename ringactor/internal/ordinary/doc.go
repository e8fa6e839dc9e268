// Package ordinary runs the actors of kinds without stored state: ordinary actors by key, singletons,
// and one actor for each partition. Each partition has a Raft group with an empty state machine, which only elects a
// leader. The server beside the leader gets a fencing token from the metadata, and then starts the
// actors. ringactor/DESIGN.md has the reasons.
//
// Senders on an actor's own node may pass the router and the server by: see lanes.go.
//
// Routers speak the protocol of package durable with a server, with these differences:
//
//   - A request without a timeout wants no answer. It may carry further such messages.
//   - A reply also says that all earlier requests of the router were delivered or refused. One with
//     neither a message nor a failure says only that, of its own number as well.
//   - A reply with CodeNoLeader ends the stream: no request from its number on was or will be
//     delivered from this stream.
//   - After a reply with HandsOver, the server's successor may answer the requests that were delivered. It does so in
//     stream 0, and such a reply says nothing about other requests.
//   - The server remembers no answers, only the highest number that it has taken from each router.
package ordinary
