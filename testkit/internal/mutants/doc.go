// Package mutants tests the test kit: it contains known bugs, and the kit must find each of them.
//
// A bug is a file under testdata. It describes what the bug breaks, and names the hunt that should find it (see [Mutant.Hunt]),
// the invariants that may fail, and a budget of seeds and seconds. Then follow edits: a piece of a product file, which must occur there
// exactly once, and its replacement. [Read] takes such a file, [Mutant.Apply] edits copies and writes the file for go build's -overlay. Product code contains none
// of the bugs, and an edit that no longer fits fails the test with the mutant's name.
//
//	make mutants
//
// hunts them all, or with FOLDER=raftactor those that edit a file in or below that folder.
// Most mutants edit only bodies of functions, so [Combine] puts them into one binary, which runs the one that an environment variable names.
// A hunt ends at the first seed that an invariant fails. The test prints which, after how many seeds and seconds. For a mutant that was not found it says in
// how many seeds the edited line made a difference to the trace: if in none, the clusters never reach it. At the end the same hunts run on the unchanged code with as many seeds,
// and must pass. -mutants.only 'store|swim-dead' hunts those whose name matches.
// Budgets are of processor time, so other programs on the machine make the test slower but don't change its result.
package mutants
