// Package deliverypb has the states and messages of the durable kinds that store the delivery state of queues.
package deliverypb
