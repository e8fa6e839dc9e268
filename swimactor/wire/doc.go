// Package wire holds the messages that membership actors exchange, and converts them from and to those of the protocol
// core: [Encode] before a message is sent, [Decode] after it was received. Apps don't need it: it is for package
// swimactor, and for tests that inspect or forge messages.
package wire
