// Package wire, which apps don't need, holds the messages that membership actors exchange, and converts them
// from and to those of the protocol core: [Encode] before a message is sent, [Decode] after it was received.
// Only package swimactor and tests that inspect or forge messages need it.
package wire
