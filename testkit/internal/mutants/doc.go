// Package mutants tests our tests: it contains known bugs, and each must be caught by the test that it names.
//
// A bug is a file under testdata. It describes what the bug breaks, and names the hunt that should find it (see
// [Mutant.Hunt]), the invariants that may fail, and a budget of seeds and seconds. Then follow edits: a piece of a
// function in a product file, which must occur there exactly once, and its replacement. [Read] takes such a file, and
// [Combine] puts edited copies of the functions into one binary, which runs the mutant that an environment variable
// names. Product code contains none of the bugs, and an edit that no longer fits fails a test with the mutant's name.
//
//	make mutants
//
// hunts them all, or with FOLDER=raftactor those that edit a file in or below that folder. -mutants.only 'store|swim-dead'
// hunts those whose name matches. Without a flag, as in CI, TestMutants hunts one of 28 shares, which changes each day.
//
// A hunt ends at the first seed that an invariant fails, and that seed must then pass on the unchanged code. The test
// prints the invariant, and after how many seeds and seconds it failed. For a mutant that was not found it says in how
// many seeds the edited line made a difference to the trace: if in none, the clusters never reach it.
// Budgets are of CPU time, so other programs on the machine make the test slower but don't change its result.
package mutants
