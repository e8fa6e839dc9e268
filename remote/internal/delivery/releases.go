package delivery

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// ReleaseCheck has the arguments of remote.WithReleaseCheck. The zero value accepts all peers.
type ReleaseCheck struct {
	Check    func(*actors.PeerInfo) (isAccepted bool, refusal error)
	Harmless []proto.Message
}

// ReleaseError returns the reason for refusing a peer whose release is too old, or nil. peer may be nil.
func (c *Core) ReleaseError(peer *actors.PeerInfo) *transport.CloseError {
	if !c.judges(peer) {
		return nil
	}
	if _, refusal := c.releases.Check(peer); refusal != nil {
		return &transport.CloseError{Code: transport.CodeTooOld, Reason: refusal.Error()}
	}
	return nil
}

func (c *Core) judges(peer *actors.PeerInfo) bool {
	return peer != nil && peer.IsOlder && c.releases.Check != nil
}

// withholds reports whether a message to or from a peer must be dropped because of the peer's release. A replica that is
// too old would halt at the first entry that it doesn't know, so the runtime's actors wait until the peer is accepted.
// The membership and bootstrap don't, because the verdict depends on them.
func (c *Core) withholds(peer *actors.PeerInfo, target, typeName string) bool {
	if !c.judges(peer) {
		return false
	}
	isAccepted, refusal := c.releases.Check(peer)
	if refusal != nil {
		return true
	}
	if isAccepted || !actors.Reserved(target) ||
		target == actors.NameSwim || target == actors.NameBootstrap || target == actors.NameActivator {
		return false
	}
	return !slices.ContainsFunc(c.releases.Harmless, func(m proto.Message) bool { return string(proto.MessageName(m)) == typeName })
}

// withholdsItem is withholds for what waits in an outbox.
func (p *Peer) withholdsItem(it *wire.Item) bool {
	info := p.Session.Info.Load()
	if !p.core.judges(info) || wire.Frame_Kind(it.Kind) != wire.Frame_MESSAGE {
		return false
	}
	message, _ := it.Message().(proto.Message)
	return p.core.withholds(info, it.Target.Id, string(proto.MessageName(message)))
}
