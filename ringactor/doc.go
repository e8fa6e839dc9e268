// Package ringactor assigns partitions to the nodes of a cluster, and runs durable actors on them. Apps are written
// with this package, and may use either half without the other.
//
// # Partitions and topics
//
// The partition manager decides which nodes store each partition, and repairs that when nodes fail, join or leave.
// Its decisions are in the metadata, which Raft replicates. A topic is a set of partitions whose data your app
// stores. The manager chooses their leaders too, and knows which replicas are in sync.
//
//   - Replicate a log of events: [github.com/hupe1980/rivven-cluster/ringactor/topiclog].
//   - Replicate data of your own: [Topics] and [github.com/hupe1980/rivven-cluster/ringactor/topic].
//   - Map keys to nodes without consensus: [github.com/hupe1980/rivven-cluster/ringactor/ring].
//
// # Durable actors
//
// A kind is a set of partitions whose data the cluster stores, each in a Raft group of its own. It holds
// durable actors, which any node reaches by key. The rest of this page is about kinds.
//
// [Define] declares a kind of actor with its state, and [Handle] gives it a method. States, inputs and
// results are plain Go values:
//
//	type Cart struct{ Items []string }
//
//	var carts = ringactor.Define[Cart]("cart")
//
//	var add = ringactor.Handle(carts, "Add", func(t *ringactor.Turn, cart *Cart, item string) (int, error) {
//		cart.Items = append(cart.Items, item)
//		return len(cart.Items), nil
//	})
//
// Package node/cli turns the kinds into a program, and node.Start embeds a node in a program of your
// own. On any node n, [Method.Request] then calls a key, and returns once the new state is on the
// disks of a majority:
//
//	cli.MainWith(cli.App{Kinds: []ringactor.Kind{carts.Kind}})
//
//	count, err := add.Request(ctx, n, "user-42", "tea")
//
// In a test, [NewHarness] runs kinds without a cluster, and takes the place of n.
//
// # Writing a handler
//
// A key handles one message at a time, and each call of a handler is a [Turn]. A handler must not
// block. Whatever it asks of its turn is committed with the state, and happens after the commit.
// "go doc durable.Turn" lists the methods.
//
//   - Refuse a request: [Refuse].
//   - Talk to other keys: [Method.Send], [Method.Call] and [OnResult]. [Declare] lets methods refer to each other.
//   - Do something later: [durable.Turn.After], [durable.Turn.Remind] and [durable.Turn.Cron], with [Signature.Message].
//   - Answer later: [durable.Turn.Defer] and [Method.Reply].
//   - Keep a collection that grows: [DefineItems].
//   - Publish events: [DefineEvent].
//
// # Calling other services
//
// Work that blocks is an activity. Declare it with [DefineActivity], give it a function with
// [TypedActivity.Implement], and start it with [TypedActivity.Run]. [OnResult] receives its result or
// its [Failure]. For a process with many steps, use package
// [github.com/hupe1980/rivven-cluster/ringactor/workflow].
//
//   - Control retries: [MaxAttempts], [Backoff] and [AttemptTimeout].
//   - Manage long work: [Named], [Timeout], [DefineProgress] and [ActivityOf].
//   - Protect the service: [Concurrency], [Limit], [Under] and [Tenant].
//
// # Working with many keys
//
//   - Find keys by their states: [Index], [IndexEach] and [DeclaredIndex.Find].
//   - List all keys: [Typed.Scan].
//   - Change several keys together: [Transact] with [Method.On].
//   - Keep a value to one key: [Unique].
//   - Follow events: [TypedEvent.Watch], [WatchKind] and [Since].
//   - Serve methods and events over HTTP: [Method.Expose] and [Handler].
//   - Call them from another Go service: [Via].
//
// # Configuring and changing a kind
//
//   - Choose where states live: [Replicas] and [Partitions].
//   - Choose what is kept: [ExpireAfter], [History], [EventRetention] and [RequestIDRetention].
//   - Log and authorize in one place: [AroundTurns], [AroundActivities] and [WithPrincipal].
//   - Change stored types: [Migrate], [Removed], [IndexVersion] and [Kind.CheckSchema].
//
// # Errors
//
// After [ErrUnknownOutcome] a request may have taken effect, and [WithRequestID] makes it safe to
// repeat. After [ErrRejected] it has taken effect: the key accepted it, deferred the answer, and said no
// later. After [ErrRequestIDReused] an earlier request with its id has taken effect instead. After any other error
// it had no effect. [RefusalReason] tells the caller why a handler said no.
//
// # Protobuf
//
// [Durable] defines a kind whose states and messages are protobuf messages. Such a kind uses [Request],
// [Activity], [Items], [Scan], [Watch], [On], [Expose] and [Renamed].
//
// # Ordinary actors and state machines
//
// [Actors] places protoactor actors by key, with their state in memory. [Singleton] and [SingletonFunc]
// run one in the whole cluster, and [PerPartition] one for each partition. [IdentityOf] returns an actor's key,
// partition and fencing token. An actor must not wait, so it sends its requests to [Kind.PID]. Any actor can [Subscribe] to a subject, and any code can
// [Publish] to it.
//
// [Machine] replicates a state machine of your own, to which [Apply] sends commands and [Read] queries.
//
// # What apps don't need
//
// These names only wire the node. Package node starts the partition manager with [Props], [Config],
// [Reconfigure], [Replica], [DrainAttempts], [KindTags], [TopicTags], [Kind.IsForTopics], [WireTypes]
// and the tags. The admin API and the
// commands use [Inspect], [InspectedKind], [InspectLimits], [InspectSaved], [InspectProgram],
// [HandlerForOperators], [HandlerForServices] and [DefaultHistory]. Package workflow uses [AsWorkflow],
// and the groups of Kafka's clients use [EncodedHandler].
package ringactor
