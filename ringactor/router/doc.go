// Package router is not for apps; it carries messages to the keys of replicated kinds. Each node runs one router, the
// actor [actors.NameRouter].
//
// A key has the same plain PID on every node, which may also be sent in a message:
//
//	ctx.Request(router.PID("cart", "user-42"), &pb.Add{Sku: "x"})
//
// The router sends the message to the leader of the key's partition, and again after a change of leader, until the answer arrives or the deadline is over.
//
//   - A request takes effect at most once, and exactly once if its answer is not a failure. The answer is the message that the handler returned, or an [emptypb.Empty] where it
//     returned none.
//   - A failure is a [partition.Failed]. Unless its code is CodeUnknownOutcome, the request had no effect.
//   - The requests of one sender to one key are handled in their order. There is one exception: if the leader or the connection to it fails before the answer arrives, a request that
//     changed nothing, such as a refused one, may be handled again behind later ones.
//   - What waits is bounded ([Limits]); beyond, requests fail at once with CodeBusy.
//   - Messages without a sender are delivered in the same way, and become a [partition.DeadLetter] if they are dropped.
//
// A key never ends: Stop and PoisonPill have no effect, and a watch is a dead letter.
package router
