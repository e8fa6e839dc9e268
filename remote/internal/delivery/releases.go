package delivery

import (
	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// ReleaseError returns the reason for refusing a peer whose release is too old, or nil. peer may be nil.
func (c *Core) ReleaseError(peer *actors.PeerInfo) *transport.CloseError {
	if !c.judges(peer) {
		return nil
	}
	if _, refusal := c.checkRelease(peer); refusal != nil {
		return &transport.CloseError{Code: transport.CodeTooOld, Reason: refusal.Error()}
	}
	return nil
}

func (c *Core) judges(peer *actors.PeerInfo) bool {
	return peer != nil && peer.IsOlder && c.checkRelease != nil
}

// withholds reports whether a message to or from a peer must be dropped because of the peer's release. A replica that is
// too old would halt at the first entry that it doesn't know, so the runtime's actors wait until the peer is accepted.
// The membership and bootstrap don't, because the verdict depends on them.
func (c *Core) withholds(peer *actors.PeerInfo, target string) bool {
	if !c.judges(peer) {
		return false
	}
	isAccepted, refusal := c.checkRelease(peer)
	if refusal != nil {
		return true
	}
	return !isAccepted && actors.Reserved(target) &&
		target != actors.NameSwim && target != actors.NameBootstrap && target != actors.NameActivator
}
