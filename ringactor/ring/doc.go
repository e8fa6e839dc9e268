// Package ring is a consistent-hash ring with virtual nodes. It maps keys to nodes without any coordination. Apps need
// this package only to assign keys to nodes themselves.
//
// Create a [HashRing] with [New], add nodes with AddNode, and look up keys with KeyOwner. A HashRing can be read and changed from any goroutine. Each change creates a new immutable
// [Snapshot], so lookups take no lock and allocate no memory.
//
// A node of a cluster offers the ring of its alive members as (*Node).HashRing() in package node. Partitions of topics are not placed by a ring, but by the metadata: see package
// ringactor.
//
// Guarantees:
//   - Rings with the same names and weights are equal, whatever the order in which nodes were added, in every process and on every architecture.
//   - Positions don't change between versions of this module. Golden files in testdata check this.
//   - Adding a node moves keys only to that node, and removing a node moves only its keys.
//   - Replicas returns distinct nodes, the owner first. A shorter list is a prefix of a longer one.
//
// With 128 virtual nodes per node, the standard deviation of the nodes' shares is about 9 %.
//
// A position is the xxhash64 of an eight-byte header and the name. The header, little
// endian, has the index in bits 0 to 31, the length of the name in bits 32 to 55 and a
// domain letter in bits 56 to 63. Without the length, "node1" with index 11 and
// "node11" with index 1 could share a position.
package ring
