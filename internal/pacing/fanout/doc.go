// Package fanout does the same work for many items, with a limit on how many are under way.
//
// Actors use [Each], which takes callbacks and is deterministic. Code that may block uses [Wait].
package fanout
