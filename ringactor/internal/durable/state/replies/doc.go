// Package replies stores what a durable partition remembers of requests, so that a repeated request gets the same
// reply and has no second effect:
//
//   - [Sessions] and [Answers] contain the replies that a node's router has not confirmed yet.
//   - [RequestIDs] contains the replies to requests whose callers have given them an id.
//   - [Deferred] contains the requests that a key will answer in a later turn.
package replies
