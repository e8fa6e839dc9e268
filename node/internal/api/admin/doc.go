// Package admin serves the HTTP API of a node: health, metrics, status, members, topics, Raft groups,
// backups and the cluster's replicated configuration, as JSON. Package client declares the operations, and openapi.yaml is
// generated from those declarations.
//
// [New] returns a [Server] for the actors of a node. [Server.Serve] serves the whole API, [Server.ServeHealth] only /livez, /readyz and
// /metrics. Programs with an HTTP server of their own use [Server.Handler] and [Server.HealthHandler]. The types of requests, answers and
// errors are those of package client.
//
// A request passes limitRequests and authorize (guard.go) and reaches its handler through the route table (routes.go). The handlers of one
// resource are the methods of one type, such as topicHandlers in topics.go. They use:
//
//   - package backend, to ask the metadata group, replicas of other Raft groups and the partition manager
//   - cluster (cluster.go), which collects what this node knows about all nodes, and diagnoses it (diagnosis.go)
//   - package streams, to stream events
//
// The routes to the data of kinds have a table of their own (inspect.go).
// Exposed messages and events are passed to ringactor.Handler (exposed.go).
//
// Transactions, leases and locks are passed to the node's coordapi.Service (coordination.go). Their
// handlers, and those of configuration keys, limit a token to its prefixes and leases (scope.go).
//
// Browsers get a page at / that shows the app and the cluster (package console).
//
// Guarantees:
//
//   - Every error is JSON with a stable code, even for unknown paths and methods.
//   - A successful answer to a write means that it is committed. If its outcome is unknown, the answer is 504 with the code
//     unknown_outcome. The server retries writes to the configuration in a client session of the metadata group, so they are applied once.
//     A write that fails after some of its steps has that code too, because the status 503 promises no effect (outcome.go).
//   - Reads of the configuration are linearizable unless the request has ?stale=true.
//   - A parameter, body or condition that a route would ignore is refused (input.go), except by
//     probes, metrics and profiles.
//   - The size, the duration and the number of concurrent requests are limited.
//   - /debug/pprof is served only on loopback.
package admin
