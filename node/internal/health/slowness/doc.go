// Package slowness decides whether a node is much slower than its peers, and what that costs callers while it leads.
// It is a pure core, whose time passes in rounds of about a second.
//
// Each round adds a [Sample] to the node's [Judge]. A node that has work becomes a suspect when its
// processor, disk or links are often slower than a fixed floor. Only then does it ask a few peers, its
// witnesses, for a [Testimony]. It is slow if most of them do much better, and its own load doesn't explain that.
//
// The comparison favours the suspect: what it measures in many rounds must be far above what a witness
// measures in all rounds but one. So nodes that are equally erratic don't convict each other by chance.
//
// A verdict moves no leadership by itself. It comes with an estimate of the delay, by which package leaderrank compares nodes.
package slowness
