// Package leader is the actor that serves a durable partition while its node's replica leads the
// partition's group. It queues the requests of routers, has package turn evaluate them into entries,
// proposes those, and answers once they are committed. It also does all that the state asks for without
// a request: reminders, messages, activities, expiry and splits.
//
// Nothing here is replicated. Whatever a leader knows beyond the state it may lose at any moment, and
// the next leader derives its work from the state again.
package leader
