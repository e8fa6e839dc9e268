// Package remote lets actors of different processes exchange messages, over QUIC with mutual TLS. Apps need it only to
// connect actor systems without a node:
//
//	r := remote.NewRemote(system, remote.Configure("127.0.0.1", 9093, remote.WithDevTLS()))
//	if err := r.Start(); err != nil {
//		return err
//	}
//	defer r.Shutdown(true)
//	system.Root.Send(actor.NewPID("127.0.0.1:9094", "greeter"), message)
//
// Send, Request, RequestFuture, Watch, Stop and Poison then work on PIDs of other addresses as they do on local ones. Programs written for
// protoactor-go's own remote change the import and the constructor. [WithTLS] sets the certificates of a cluster.
//
// The path of a message:
//
//	Send ─▶ process ─▶ outbox (peer × class) ─▶ Transport ═══ QUIC ═══▶ Transport ─▶ inbox ─▶ target's mailbox
//	                     ▲                          ▲
//	                     └── session remote/<peer> ─┴── connections, Hello, backoff
//
// Guarantees:
//
//   - The delivery classes Default, Control, Append and Bulk deliver a message at most once, and in order for each pair of actors within a
//     class. Datagram may lose and reorder messages. Watch, Terminated, Stop and Poison travel in Default.
//   - Sending never blocks. If the queue is full, the peer can't be reached or the message can't be encoded, it goes to dead letters, and a
//     request fails at once.
//   - A peer is connected once it has acknowledged this node's Hello. When it is lost, open requests fail with an unknown outcome. If it
//     doesn't return at the first attempt, or returns as a new process, watchers get Terminated with reason AddressTerminated.
//   - The peer's certificate names the sender's node, as spiffe://<cluster>/node/<id>. A reserved actor gets only the message types that
//     [WithReserved] lists, wrapped in actors.Inbound.
//   - An address belongs to the member that the membership knows there. Other nodes that claim it are refused, and so are nodes on the
//     [BlockList].
//   - Everything that this node holds for a peer is bounded ([Limits]). Invalid input closes the connection with a transport.Code.
//
// The mailboxes of an application's actors are not bounded, because one slow actor would delay all others that share its stream. An actor that
// may be slower than its senders needs a protocol that bounds them, for example acknowledgements.
//
// [Remote.Status] says how each peer is connected and what happened to its messages.
package remote
