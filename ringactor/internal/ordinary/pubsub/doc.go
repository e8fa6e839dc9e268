// Package pubsub delivers messages to the actors that have subscribed to a subject, on all nodes.
//
// Each node has a broker, which its router starts when it is first needed. A broker tells all
// members which subjects its node has subscribers for, and sends what is published on its node once
// to each member that wants it. Nothing is stored or sent again.
package pubsub
