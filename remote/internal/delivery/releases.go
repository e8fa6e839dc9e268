package delivery

import (
	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// ReleaseCheck is the argument of remote.WithReleaseCheck. nil accepts all peers.
type ReleaseCheck func(*actors.PeerInfo) error

// ReleaseError returns the reason for refusing a peer whose release is too old, or nil. peer may be nil.
//
// Messages to and from such a peer are dropped even before its connections are closed, because its replicas would halt at
// the first entry that they don't know.
func (c *Core) ReleaseError(peer *actors.PeerInfo) *transport.CloseError {
	if peer == nil || !peer.IsOlder || c.releases == nil {
		return nil
	}
	if refusal := c.releases(peer); refusal != nil {
		return &transport.CloseError{Code: transport.CodeTooOld, Reason: refusal.Error()}
	}
	return nil
}
