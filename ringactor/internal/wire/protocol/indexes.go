package protocol

// The reasons why an index doesn't answer. Programs compare them.
const (
	// ReasonIndexUnknown means that the leader's program lacks the index.
	ReasonIndexUnknown = "index_unknown"
	// ReasonIndexFilling means that the index has not been through all keys yet.
	ReasonIndexFilling = "index_filling"
	// ReasonIndexBehind means that the leader is catching up with changes, which is worth waiting for.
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
