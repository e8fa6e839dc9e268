// Package cli makes a program a full node, with configuration, signals, systemd's notifications, log control, metrics,
// traces and the commands below. Most apps begin here:
//
//	func main() {
//		cli.MainWith(cli.App{Kinds: []ringactor.Kind{carts}, Listen: ":8080", Serve: cli.HTTP(routes)})
//	}
//
// "go run . dev" then runs the [App] on three nodes. rivven-node is [MainWith] without kinds, so
// where a message advises a command of rivven-node, the app has that command too.
//
// Run nodes:
//
//	dev                      a whole cluster in this process, for trying it out
//	dev stop, kill, restart  take a node of a running dev down, and bring it back
//	run                      one node, from a YAML file and RIVVEN_ variables; with --pause-app, without the app's code
//	config check, print      check a configuration; print the one in force, or all settings with their defaults
//	tls ca, cert             create the cluster's certificate authority and the nodes' certificates
//	tls token, join          let a new machine fetch its certificate from a running cluster
//	access create --file     add a token to a token file
//	version                  the version of this program, and its feature level
//
// Ask a running cluster, through the admin API of any node (--server or RIVVEN_SERVER;
// --token-file, RIVVEN_TOKEN_FILE or RIVVEN_TOKEN; --ca or RIVVEN_CA_FILE):
//
//	wait                     wait until the cluster is ready
//	access                   create, list, update, revoke, apply, import and confirm users
//	status                   nodes, leader and partitions; what is wrong, and what to do about it
//	members                  the membership; drain, remove and block nodes
//	peers                    the connections of one node with their queues and losses
//	events                   what a node has seen happen: members, leaders, moves, topics, keys; --follow continues with new ones
//	ring                     which node owns a key on the hash ring
//	kinds                    kinds and their partitions; read, export, pause and delete keys; retry or drop stuck work
//	indexes, runs, limits    query and rebuild indexes; follow and steer workflows; see and change limits
//	deploy check             what this build would do to the cluster
//	repair                   bring back partitions that have lost their majority
//	partitions explain, plan why replicas are where they are; which would move, and why
//	topics, kv               create, list and delete topics; read, write and watch the replicated configuration
//	raft                     the replicas of a Raft group: lag, log, snapshot, disk; transfer leadership, change members
//	log level                show or change the log level of a node
//	check perf               measure the disk, the connections and the commits of a node
//	debug bundle             collect what is needed to analyse a problem
//	backup save              save the state of all Raft groups
//
// Repair a cluster that can't repair itself, on stopped nodes:
//
//	backup restore           make the first node of a new cluster from a backup
//	recover export           write the replicas of a stopped node to a file, for a recovery on another node
//	recover plan, apply      make the first node of a new cluster from the nodes that are left, if a majority is permanently lost
//	recover reset            archive a node's state, so that it joins again as a new replica
//	recover skip             remove a command at which all replicas of a group halted
//
// The exit codes:
//
//	0 success                     4 conflict: it exists, or the compare-and-set lost
//	1 failure                     5 unavailable: no node, leader or quorum answers
//	2 wrong usage or config       6 the outcome of a write is unknown: read before writing again
//	3 not found                   7 the token is missing, wrong or not sufficient
//
// The command status has further codes from 10 on, one for each cause: see its help.
//
// With -o json a command writes one JSON object to the standard output, and a failure as one to the standard error. Commands that go on,
// such as events, kv watch and members --watch, write one object per line. Tables are coloured only on a terminal, and not where NO_COLOR is
// set.
package cli
