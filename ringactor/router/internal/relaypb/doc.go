// Package relaypb has the message that routers relay for each other.
package relaypb

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Relayed) IgnoreDeadLetterLogging() {}
