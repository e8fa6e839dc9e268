// Package slowness decides whether a node is so much slower than its peers that it should lead nothing.
// It is a pure core, whose time passes in rounds of about a second.
//
// Each round adds a [Sample] to the node's [Judge]. A node that has work becomes a suspect when its
// processor, disk or links are often slower than a fixed floor. Only then does it ask a few peers, its
// witnesses, for a [Testimony]. It is slow if most of them do much better under a comparable load.
//
// The comparison favours the suspect: what it measures in many rounds must be far above what a witness
// measures in all rounds but one. So nodes that are equally erratic don't convict each other by chance.
package slowness
