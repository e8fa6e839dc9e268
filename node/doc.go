// Package node runs a complete node: Raft, membership, the partition manager, the log store and the QUIC remote, wired
// together and supervised. Apps embed it directly or through package node/cli, and the program rivven-node and the test
// kit run the same wiring.
//
// [Start] starts a node with a [Config], and [Node.WaitReady] returns once it belongs to a cluster:
//
//	n, err := node.Start(ctx, actor.NewActorSystem(), node.Config{ID: 1, Peers: []string{"node2:9093", "node3:9093"}})
//	if err != nil { … }
//	defer n.Shutdown(ctx)
//	err = n.WaitReady(ctx)
//
// [WithKinds] adds actors whose state is replicated, which package ringactor describes. [WithSlog], [WithMetrics] and [WithTracerProvider]
// connect the node to the app's own monitoring.
//
// [Props] does the same for apps with a supervisor of their own. [StartRaft] and [StartSwim] run a single Raft group or the membership alone.
// The packages raftnode and swimnode do that without the admin API, and make smaller programs.
//
// A root actor supervises the others. The main ones are swim for the membership, raft/meta for the metadata, ring for the
// partition manager, and store, which writes the logs of all Raft groups to bbolt. The remote runs beside the root.
// docs/how-it-works.md shows the whole tree.
//
// An actor that fails is restarted with exponential backoff. If that doesn't help, the node stops: [Node.Done] is closed and [Node.Err]
// returns the reason. The package never ends the process.
//
// [Node.Shutdown] drains the node first; see [Drain] for the order. Raft groups that an app spawned on the node's store stop with the node.
package node
