// Package certs creates and verifies the certificates that identify nodes. Apps need this package only to handle
// certificates in their own code.
//
// Every cluster has a private certificate authority. [NewCA] creates one, and [CA.IssueNode] issues the certificate of a node, which contains
// the SPIFFE id spiffe://<trust domain>/node/<id>. A remote reads its certificates from a [Source]: [FromFiles] follows files that are
// replaced while the node runs, and [Static] never changes. [VerifyPeer] verifies the certificate of a peer. A [Signer] signs
// messages with this node's key and verifies the signatures of other nodes.
package certs
