package protocol

// These reasons say why an index can't answer a query. Programs compare the strings, so they must not change.
const (
	// ReasonIndexUnknown means that the leader's program lacks the index.
	ReasonIndexUnknown = "index_unknown"
	// ReasonIndexFilling means that the existing keys are still being added to a new index.
	ReasonIndexFilling = "index_filling"
	// ReasonIndexBehind means that the leader is still updating the index for keys that have changed, so a retry should
	// soon succeed.
	ReasonIndexBehind = "index_behind"
	// ReasonIndexFailing means that the function of the index fails on a state.
	ReasonIndexFailing = "index_failing"
)

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*IndexPage) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*IndexList) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*IndexVerified) IgnoreDeadLetterLogging() {}
