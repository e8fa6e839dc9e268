package transport

import (
	"errors"
	"fmt"
)

// Code says why a connection was closed. Codes are part of the protocol, so their numbers never change.
type Code uint32

// The close codes.
const (
	CodeDone          Code = 0  // the connection is no longer needed
	CodeShutdown      Code = 1  // the node is stopping
	CodeRenew         Code = 2  // the dialer opens a new connection
	CodeSuperseded    Code = 3  // a newer connection of the same peer replaces it
	CodeAlias         Code = 4  // the peer has another main address
	CodeIdle          Code = 5  // it was unused; the next message opens a new one
	CodeProtocol      Code = 16 // the peer violated the protocol
	CodeFrameTooLarge Code = 17
	CodeTable         Code = 18 // a frame uses an undefined slot
	CodeTimeout       Code = 19 // a Hello or the rest of a frame did not arrive in time
	CodeLimit         Code = 20 // too many connections
	CodeVersion       Code = 32 // no wire version in common
	CodeCluster       Code = 33 // the peer belongs to another cluster
	CodeIdentity      Code = 34 // Hello and certificate name different nodes
	CodeStale         Code = 35 // an older generation than the one that is connected
	CodeDuplicate     Code = 36 // two nodes use the same node id
	CodeCertificate   Code = 37 // the certificate was not accepted
	CodeAddress       Code = 38 // the address in the Hello belongs to another node
	CodeBlocked       Code = 39 // the peer's node id is on the block list
	CodeOutdated      Code = 40 // the peer's data directory is an old copy
	CodeTooOld        Code = 41 // the peer runs a release that is too old for the cluster
)

const (
	CodeLast    = CodeTooOld
	CodeUnnamed = CodeProtocol - 1 // stands in metrics for a code that has no name here
)

// CodeNames are the names of the codes in logs and metrics.
var CodeNames = map[Code]string{
	CodeDone: "done", CodeShutdown: "shutdown", CodeRenew: "renew", CodeSuperseded: "superseded", CodeAlias: "alias", CodeIdle: "idle",
	CodeProtocol: "protocol", CodeFrameTooLarge: "frame_too_large", CodeTable: "table", CodeTimeout: "timeout",
	CodeLimit: "limit", CodeVersion: "version", CodeCluster: "cluster", CodeIdentity: "identity", CodeStale: "stale",
	CodeDuplicate: "duplicate", CodeCertificate: "certificate", CodeAddress: "address", CodeBlocked: "blocked",
	CodeOutdated: "outdated", CodeTooOld: "too_old",
}

func (c Code) String() string {
	if name, ok := CodeNames[c]; ok {
		return name
	}
	return fmt.Sprintf("code(%d)", uint32(c))
}

// Refusal reports whether the nodes can't communicate before an operator changes something.
func (c Code) Refusal() bool { return c >= CodeVersion }

// CloseError is the reason for which one of the two nodes closed a connection.
type CloseError struct {
	Code   Code
	Reason string
	Remote bool // the peer closed it
}

func (e *CloseError) Error() string {
	who := "closed here"
	if e.Remote {
		who = "closed by the peer"
	}
	return fmt.Sprintf("%s (%s): %s", who, e.Code, e.Reason)
}

// ErrExited is the reason for the end of a connection, or of an attempt to connect, if the peer's process has exited: its machine runs and refuses packets
// to the port.
var ErrExited = errors.New("the peer does not run: its machine refuses packets to the port")

// CloseErrorOf returns the CloseError in an error, or one with CodeProtocol if there is none.
func CloseErrorOf(err error) *CloseError {
	var closed *CloseError
	if errors.As(err, &closed) {
		return closed
	}
	return &CloseError{Code: CodeProtocol, Reason: err.Error()}
}

// ProtocolError returns the CloseError for a peer that violates the protocol.
func ProtocolError(format string, args ...any) *CloseError {
	return &CloseError{Code: CodeProtocol, Reason: fmt.Sprintf(format, args...)}
}
