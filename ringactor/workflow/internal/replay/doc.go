// Package replay calls a workflow's function against the history of a run, and finds out what it asks for next.
//
// It has two sides. The function uses a [Run] and its futures, which package workflow wraps and documents for apps. The
// turn uses a [Replayer], and gets a [Verdict]. A Run reads only a history, its surroundings and the [Code], and starts
// no work. So a replay can be repeated, compared with another replay, or thrown away.
//
// The order in which a replay takes steps is a part of the stored format. A change to it needs new rules in package stored.
package replay
