// Package outbox decides when the Raft messages of a replica leave, and in which Steps.
//
// A leader passes its messages through [Appends.Filter], which holds back those that no commit waits for. [Pack] combines the messages to each
// receiver. [Rounds] decides when the next proposals enter the log while many groups write at once.
package outbox
