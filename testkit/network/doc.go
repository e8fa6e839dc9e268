// Package network is not for apps; it simulates the network between the hosts of a [world.World].
//
// A [Network] has a [Model] of latency and loss, and cuts, partitions and holds on top of it. Each host gets an [Endpoint], whose
// [Endpoint.Transport] implements [transport.Transport]. The session core above it, with its Hello, queues, watches and backoff, is the real one, and every message is
// encoded and decoded. Streams are reliable and ordered until their connection ends; datagrams are neither.
package network
