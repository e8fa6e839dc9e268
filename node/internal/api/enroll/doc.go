// Package enroll gives nodes their certificates through a running cluster, while the key of the
// certificate authority (CA) stays with the operator.
//
// A new machine needs a [JoinToken]. The operator's program issues the certificate, seals it with the token and leaves it with a node:
//
//	token := enroll.NewJoinToken(4, "https://node1:9094", ca.Certificate)
//	sealed, err := token.Seal(bundle)
//	err = bundles.Put(token.ID(), sealed, time.Hour) // on node 1, through its admin API
//
// The new machine takes it from there, once, and opens it:
//
//	sealed, ok := bundles.Take(token.ID())
//	bundle, err := token.Open(sealed)
//
// The node that keeps the sealed bundle can't open it, and has it only in memory.
//
// A running node gets its next certificate with a [Renewer]. The node makes a new key and signs it with the present one, the operator's
// program checks that with [Sign], and the node installs the certificate. No private key leaves the node.
package enroll
