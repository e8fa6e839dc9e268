// Package wire is not for apps; it holds the messages that membership actors exchange, and converts them from and to those
// of the protocol core: [Encode] before a message is sent, [Decode] after it was received. It is for package swimactor,
// and for tests that inspect or forge messages.
package wire
