package durable

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Requests) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Replies) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the timer of a watchdog that has stopped out of protoactor's log.
func (*watchCheck) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*route) IgnoreDeadLetterLogging() {}
