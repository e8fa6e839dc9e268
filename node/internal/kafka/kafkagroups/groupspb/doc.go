// Package groupspb declares what Kafka's consumer groups store, and the messages that they take.
package groupspb
