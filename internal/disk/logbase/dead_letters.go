package logbase

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Chunk) IgnoreDeadLetterLogging() {}
