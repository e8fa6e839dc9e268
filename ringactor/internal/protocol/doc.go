// Package protocol defines the messages that routers and the servers of durable partitions exchange: requests and their
// replies, their limits and failures, and the requests of scans and of operators.
//
// The runtime's own requests travel like an app's requests, but with an empty key. Requests that only partitions send
// to each other are defined in packages messages, events and split.
package protocol
