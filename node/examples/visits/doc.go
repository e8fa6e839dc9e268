// Command visits counts the visits of a page in a durable actor. Each node visits it once when it
// starts, and the next run continues the count. This runs it on three nodes:
//
//	go run ./node/examples/visits dev
package main
