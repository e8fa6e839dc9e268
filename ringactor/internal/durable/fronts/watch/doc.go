// Package watch gives the events of durable kinds to their watchers.
//
// Each node has one hub, a child of its router. For a partition with watchers the hub has a feed, which reads all new
// events once. A watcher asks the hub for one page at a time, and has nothing but its cursor in between. So a slow
// watcher costs neither the hub nor the partition anything, and reads from the partition itself until it has caught up
// with the feed.
package watch
