// Package events keeps what a node has seen happen in the cluster: for operators, for consoles, and
// for programs that watch the configuration.
//
// A [History] has two logs. [Props] makes the actor that fills them from the metadata group, the membership and the Raft groups of the
// node, and [History.Record] adds other events:
//
//	history := events.NewHistory(env, metrics)
//	props := events.Props(history, events.Config{NodeID: 1, Meta: meta, Membership: swim})
//	…
//	page := history.Events.Read(position, 100) // of events; page.Changed is closed when there are more
//
// A [Log] is bounded, and its readers have no queues: each has a position in the log. A reader that is too slow finds its position
// outdated ([Page].Lost), and has to read the present state instead. So a reader never delays the node, and never misses a record
// without knowing it.
package events
