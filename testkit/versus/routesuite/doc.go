// Package routesuite compares durable actors with the ways to have actors by key today: protoactor-go's cluster, which
// keeps state in memory only, and its grains that save their state in Redis or PostgreSQL before they answer.
//
// Each measurement starts three servers and a client, each a process of its own, on loopback. The state of a key is a
// number. The client, which serves no keys, sends requests that add 1 and receive the new number; each caller has its own
// key. In unavailable-after-kill it kills the server that a key is on, sends a request every ten milliseconds, and stops
// the time at the first answer. In unavailable-after-cut it freezes that server instead, as if
// its machine had fallen silent.
//
// In the cases http each server takes HTTP requests, and the callers send theirs to the servers in
// turn, for one of 10,000 keys at random. Restate runs the same counter. NATS only puts a value,
// without reading the old one. The answers must count each request once: as the numbers of the
// keys, or as the revisions of the bucket. A round begins when the leaders are spread and stay.
//
// The cases request send the same to ordinary actors, which run the same code as the grains in memory. In
// singleton-after-kill nothing is sent: the client kills the server of an idle singleton, and stops the time when
// its function begins on another one.
//
// [WorkflowSuite] uses the same processes. Each caller starts a run of three steps and waits for its result.
// DBOS runs in the process of the callers, on three servers of PostgreSQL.
//
// For the grains, Redis and PostgreSQL run as one server each, so they survive the end of a process but not the
// loss of a disk. The durable actors have three copies, on this machine on the same disk.
package routesuite
