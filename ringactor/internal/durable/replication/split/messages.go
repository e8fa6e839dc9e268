package split

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Fill) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps a late answer out of protoactor's log.
func (*Filled) IgnoreDeadLetterLogging() {}
