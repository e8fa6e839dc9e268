// Package ringactor is the API of apps: replicated actors, which any node reaches by key.
// An app imports this package and package node.
//
// # Kinds
//
// [Durable] defines actors with a state that survives the loss of a node:
//
//	var carts = ringactor.Durable("cart", handle)
//
//	n, err := node.Start(ctx, system, cfg, node.WithKinds(carts)) // on every node
//
// The keys of a kind are divided into [Partitions]. Each is a Raft group with three [Replicas],
// which the cluster moves when nodes join, drain or fail. [Machine] replicates a state machine of
// your own in the same way.
//
// # Turns
//
// The handler gets the messages of a key one after the other. It changes the state and answers:
//
//	func handle(t *ringactor.Turn, cart *pb.Cart, message proto.Message) (proto.Message, error)
//
// Its [Turn] has the key and the time. What it asks of the turn is committed with the state, and
// happens after the commit:
//
//	t.Call("stock", sku, &pb.Reserve{})   // another key; its answer comes back as a message
//	t.Run(&pb.Charge{Cents: 100})         // an [Activity], which may block; so does its result
//	t.Remind("late", time.Hour, &pb.Late{})
//	t.Publish(&pb.Paid{})
//
// What grows with a key belongs into its [Items], of which a turn reads and writes only those that
// it touches:
//
//	lines.Put(t, room.Count, &pb.Line{Text: m.Text})
//
// A [Limit] bounds the concurrency and the rate of activities in the whole cluster.
//
// A test runs kinds in a [Harness], or calls a handler with [NewTurn].
//
// # Requests
//
// [Request] waits for the answer. An actor must not wait, so it sends to [Kind.PID]:
//
//	added, err := ringactor.Request[*pb.Added](ctx, n, carts, "user-42", &pb.Add{Sku: "x"})
//	ctx.Request(carts.PID("user-42"), &pb.Add{Sku: "x"})
//
// [Watch] follows events, [Scan] lists keys, and an [Index] finds them by their states. [Transact]
// changes several keys together, and [Unique] keeps a value to one key. [Handler] serves messages and events
// over HTTP. [Apply] and [Read] send commands and queries to a [Machine].
//
// # Ordinary actors
//
// [Actors] places plain protoactor actors by key, with their state in memory, and [Singleton] and
// [SingletonFunc] one in the cluster. [IdentityOf] has the key and a fencing token. Any actor can
// [Subscribe] to a subject, and any code can [Publish] to it.
//
// # Errors
//
// After [ErrUnknownOutcome] a request may have taken effect; [WithRequestID] makes it safe to
// repeat. After any other error it had none. A handler says no with [Refuse], and [RefusalReason]
// tells the caller why.
//
// # What apps don't need
//
// Package node starts the partition manager, which places the partitions, with [Props], [Config],
// [Reconfigure], [KindTags], [WireTypes] and the tags. The admin API looks into kinds with [Inspect],
// and into limits with [InspectLimits].
package ringactor
