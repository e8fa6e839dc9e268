// Package coordinator is a node's side of transactions, leases and locks. Their state is part of
// the metadata.
//
// [Service] checks each request on the caller's goroutine, and passes it to the node's coordinator
// actor. That repeats requests to the metadata group (requests.go), sends keep-alives in batches
// (renewals.go), and holds the requests that wait for a lock or a change (locks.go, watches.go).
// On the leader it also runs the keeper, which counts the time of all leases (keeper.go), and tells
// the nodes of waiters of their grants (grants.go).
package coordinator
