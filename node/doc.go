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
// The actors of a node, whose ids begin with "cluster$":
//
//	node                           the root actor: starts and supervises the others
//	├── store, snapshots, ticks    log, snapshot files and timer of all Raft groups
//	├── bootstrap                  forms or joins a cluster (package bootstrap)
//	├── swim                       membership
//	├── raft/meta                  the metadata group, and autopilot for its voters
//	├── events                     record what happens, for the admin API (package events)
//	├── ring                       partition manager, with a server for each partition of a kind
//	├── groups                     Raft groups of kinds
//	└── router                     requests to keys of kinds
//	remote                         connections to other nodes
//
// An actor that fails is restarted with exponential backoff. If that doesn't help, the node stops: [Node.Done] is closed and [Node.Err]
// returns the reason. The package never ends the process.
//
// [Node.Shutdown] drains the node first; see [Drain] for the order. Raft groups that an app spawned on the node's store stop with the node.
package node
