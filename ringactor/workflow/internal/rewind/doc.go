// Package rewind takes the history of a run back to the outcome of an activity.
//
// Each arrival stores how many steps the run had taken, so the arrivals before an outcome and their steps are a history
// that the run really had. [Find] locates that place, [Cut.Check] looks for effects that would be forgotten, and
// [Cut.History] builds the shorter history as a copy. Nothing here changes the run. Only a replay knows
// which compensation belongs to which step, so the caller supplies one.
package rewind
