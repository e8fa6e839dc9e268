// Package snapshots implements the files and the actor of package raftactor/snapshots, which documents
// them. It doesn't import logstore, so that logstore can export them under their earlier names.
package snapshots
