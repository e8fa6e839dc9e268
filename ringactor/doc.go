// Package ringactor shards actors and data over the nodes of a cluster. Apps are written with this package.
// A kind is a type of actor, like an entity type in Akka. Choose the function that declares yours:
//
//   - One always-on actor for each partition: [PerPartition].
//   - Virtual actors (grains) by key, with their state in memory: [Actors].
//   - One actor or function in the whole cluster: [Singleton] and [SingletonFunc].
//   - Durable actors by key, whose state the cluster replicates and stores: [Define].
//   - A replicated state machine of your own: [Machine], with [Apply] for commands and [Read] for queries.
//   - A replicated log: [github.com/hupe1980/rivven-cluster/ringactor/topiclog].
//
// Package node/cli turns the kinds into a program, and node.Start embeds a node in a program of your own.
// A kind runs on the nodes that register it, and any node can send to it.
//
// # Ordinary actors
//
// Ordinary actors are protoactor actors that the cluster places, finds and rebalances. This spreads twelve of them
// over the nodes:
//
//	feeds := ringactor.PerPartition("feed", 12, actor.PropsFromProducer(newFeed))
//	cli.MainWith(cli.App{Kinds: []ringactor.Kind{feeds}})
//
// An actor must not wait, so it sends to [Kind.PID]. Other code calls [Request], which waits for the reply:
//
//	ctx.Send(feeds.PID("TEA"), order) // to the actor of that key's partition
//
// [IdentityOf] returns an actor's key, partition and fencing token. For pub/sub, any actor can [Subscribe] to a
// subject, and any code can [Publish] to it.
//
// # Partitions and topics
//
// The partition manager decides which nodes store each partition, and repairs that when nodes fail, join or leave.
// Its decisions are in the metadata, which Raft replicates. A topic is a set of partitions whose data your app
// stores. The manager chooses their leaders too, and tracks their in-sync replicas.
//
//   - Replicate data of your own: [Topics] and [github.com/hupe1980/rivven-cluster/ringactor/topic].
//   - Map keys to nodes without consensus: [github.com/hupe1980/rivven-cluster/ringactor/ring].
//
// # Durable actors
//
// The cluster stores the states of a durable kind, with one Raft group for each partition. Any node reaches a
// durable actor by its key. The rest of this page is about durable kinds.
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
// On any node n, [Method.Request] calls a key, and returns once a majority of the replicas has fsynced
// the new state:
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
// # What apps don't need
//
// These names only wire the node. Package node starts the partition manager with [Props], [Config],
// [Reconfigure], [Replica], [DrainAttempts], [KindTags], [TopicTags], [Kind.IsForTopics], [WireTypes]
// and the tags. The admin API and the
// commands use [Inspect], [InspectedKind], [InspectLimits], [InspectSaved], [InspectProgram],
// [HandlerForOperators], [HandlerForServices] and [DefaultHistory]. Package workflow uses [AsWorkflow],
// and the groups of Kafka's clients use [EncodedHandler].
package ringactor
