package quictransport

import (
	"errors"
	"net"
	"syscall"
	"time"

	"golang.org/x/net/ipv4"
)

// quickRetries is how many reads in a row may fail before the reader pauses between them.
const quickRetries = 3

// readMayPass reports whether an error of a read is about a single packet, also one that was sent earlier, or about a
// state of the network or the system that may pass.
func readMayPass(err error) bool {
	number, _ := errors.AsType[syscall.Errno](err)
	switch number {
	case syscall.ECONNREFUSED, syscall.ECONNRESET, syscall.ENETRESET, syscall.EMSGSIZE, syscall.ENOBUFS, syscall.ENOMEM,
		syscall.ENETDOWN, syscall.ENETUNREACH, syscall.EHOSTDOWN, syscall.EHOSTUNREACH,
		wsaConnRefused, wsaConnReset, wsaNetReset, wsaMessageSize, wsaNoBuffers, wsaNetDown, wsaNetUnreach, wsaHostDown, wsaHostUnreach:
		return true
	}
	return false
}

// readsAgain reports an error that may pass, and returns false for any other. quic-go would close all connections and never
// read again. failures counts the errors in a row.
func (c *plainConn) readsAgain(err error, failures int) bool {
	if err == nil || !readMayPass(err) {
		return false
	}
	c.onReadError(err)
	if failures > quickRetries {
		time.Sleep(time.Millisecond)
	}
	return true
}

// ReadFrom is how quic-go reads on Windows.
func (c *plainConn) ReadFrom(b []byte) (int, net.Addr, error) {
	for failures := 1; ; failures++ {
		if n, from, err := c.UDPConn.ReadFrom(b); !c.readsAgain(err, failures) {
			return n, from, err
		}
	}
}

// ReadBatch is how quic-go reads on the other systems.
func (c *plainConn) ReadBatch(out []ipv4.Message, flags int) (int, error) {
	for failures := 1; ; failures++ {
		if n, err := c.batch.ReadBatch(out, flags); !c.readsAgain(err, failures) {
			return n, err
		}
	}
}
