// Package schedules handles the turns of a schedule. Package schedulepolicy decides which times are due, and this package
// starts and follows their runs. It reaches them only through messages, and knows no journal.
//
// A schedule is a key of the workflow's kind, with a reminder for its next time. Every turn that delivers that
// reminder or changes the schedule first accounts for the times that have come. Each time takes this path:
//
//	due ──► waiting ──► open ──► ended
//	 └─────────┴─────────┴─────► skipped
//
// A schedule calls a run with a launch, and the run answers with a landing when it has ended. If that call is cut
// off, the schedule doesn't guess whether the run exists, but asks it. Both messages are stored.
package schedules
