package consensus

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Propose) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Proposed) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Query) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Answer) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Applied) IgnoreDeadLetterLogging() {}
