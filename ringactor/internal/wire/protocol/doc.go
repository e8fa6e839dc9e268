// Package protocol has the messages that routers and the servers of durable partitions share: requests
// and their replies, their limits and failures, and the requests of scans and of operators.
//
// A request of the runtime travels like that of an app, with an empty key. The requests that only
// partitions send to each other are with their sorts, in packages messages, events and split.
package protocol
