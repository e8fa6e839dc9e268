// Package transport is not for apps; it is the interface between the sessions of a remote and the network.
//
// A [Transport] opens connections and reports to a [Handler] what happens to them. Each [Conn] carries connection messages, and one stream or
// datagram flow for each delivery class of its [Kind]: it pulls whole frames from an [Outbox] when there is room on the wire, and hands
// received ones to an [Inbox]. A [Deframer] cuts a stream into frames. A [CloseError] says with which [Code] a connection ended.
//
// The remote uses QUIC unless remote.WithTransport gives it another transport, such as the simulated network of the test kit.
package transport
