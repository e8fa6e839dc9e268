package observer

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Followed) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*StatePart) IgnoreDeadLetterLogging() {}
