package remote

import (
	"errors"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// asOlderRelease gives the Hello in a connection message the wire versions of the previous release.
func asOlderRelease(frame []byte) []byte {
	message, _ := wire.DecodeConnMessage(frame)
	if hello := message.GetHello(); hello != nil {
		hello.WireMin, hello.WireMax = wire.VersionMin-1, wire.VersionMax-1
		return wire.EncodeHello(hello)
	}
	if hello := message.GetHelloAck().GetHello(); hello != nil {
		hello.WireMin, hello.WireMax = wire.VersionMin-1, wire.VersionMax-1
		return wire.EncodeHelloAck(hello)
	}
	return frame
}

// releasePair is a node that judges releases, and its peer. Both have a replica, a membership and an actor of an app.
type releasePair struct {
	*world
	judge, peer *worldNode
	targets     map[*worldNode][]*collected
	refusal     error
}

var releaseTargets = []string{actors.RaftName("g"), actors.NameSwim, "app"}

func newReleasePair(t *testing.T) *releasePair {
	p := &releasePair{world: newWorld(t), targets: map[*worldNode][]*collected{}}
	check := func(*actors.PeerInfo) error { return p.refusal }
	p.judge = p.startNode("a:1", 1, 1, WithReleaseCheck(check))
	p.peer = p.startNode("b:1", 2, 1)
	p.peer.transport.isOlder = true
	return p
}

func (p *releasePair) startNode(address string, node, generation uint64, opts ...ConfigOption) *worldNode {
	for _, name := range releaseTargets[:2] {
		opts = append(opts, WithReserved(name, &wrapperspb.StringValue{}))
	}
	n := p.start(address, worldIdentity(node, generation), opts...)
	for _, name := range releaseTargets {
		p.targets[n] = append(p.targets[n], n.collect(name))
	}
	return n
}

// reaches checks whether releaseTargets get a message, in both directions and with two delivery classes.
func (p *releasePair) reaches(want bool) {
	p.t.Helper()
	for _, way := range [][2]*worldNode{{p.judge, p.peer}, {p.peer, p.judge}} {
		from, to := way[0], way[1]
		for i, name := range releaseTargets {
			actors.Send(actors.Control, from.Root, to.at(name), wrapperspb.String("entry"))
			actors.Send(actors.Bulk, from.Root, to.at(name), wrapperspb.String("snapshot"))
			p.runFor(time.Second)
			if got := len(p.targets[to][i].Take()); want && got != 2 || !want && got != 0 {
				p.t.Errorf("%s at %s got %d of 2 messages", name, to.transport.address, got)
			}
		}
	}
}

func TestARefusedPeerGetsNoMessagesWhileItsConnectionsAreOpen(t *testing.T) {
	p := newReleasePair(t)
	p.reaches(true)
	p.refusal = errors.New("upgrade node 2")
	p.reaches(false)
}

func TestAPeerThatIsTooOldIsRefusedUntilItsUpgrade(t *testing.T) {
	p := newReleasePair(t)
	var told string
	p.peer.EventStream.Subscribe(func(event any) {
		if e, ok := event.(*PeerRefusedEvent); ok && e.ByPeer && e.Code == transport.CodeTooOld {
			told = e.Reason
		}
	})
	p.reaches(true)
	p.refusal = errors.New("upgrade node 2")
	p.judge.Root.Send(p.judge.NewLocalPID(actors.NameRemote), &CheckReleases{})
	p.runFor(time.Second)
	if !strings.Contains(told, "upgrade node 2") {
		t.Errorf("the peer was told %q", told)
	}
	p.reaches(false)

	p.peer.crash()
	p.peer = p.startNode("b:1", 2, 2)
	p.runFor(10 * time.Second)
	p.reaches(true)
}
