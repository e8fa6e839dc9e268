// Package fates is the only reader of the table of package openwork. It finds the row of a step and the column of a
// run's end, and the replay and the turn carry out what it answers.
//
// The cells that nobody asks for leave nothing to decide:
//
//   - A panic discards the whole verdict, so all work is kept.
//   - A kill ends the run without a replay, so no branch, handler or compensation can go on.
//   - Retry and a replacement need a run that has ended, so they wait for whatever the end waits for.
//   - A rewind sheds steps. Branches and compensations exist only in a replay, so they go with their steps.
//   - The end of a journal removes all reminders, and with them the timers.
//   - Signals stay in the journal when a run ends. So they count as unread, and the replay after a retry finds them
//     again, as it does the branches.
package fates
