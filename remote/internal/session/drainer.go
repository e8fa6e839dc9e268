package session

import (
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// drainer ends all connections in good order when this node stops.
type drainer struct {
	session  *session
	active   bool
	sentAway bool
	reported bool
}

// start sends what is queued, has it acknowledged and reads what the peer has already sent.
func (d *drainer) start() {
	s := d.session
	d.active = true
	for _, o := range s.peer.Outboxes {
		o.Stop()
	}
	for i := range s.outgoing {
		out := &s.outgoing[i]
		switch {
		case out.phase == PhaseUp && out.kind != transport.KindDatagram:
			out.finish(transport.CodeShutdown, "the node is stopping")
		case out.phase == PhaseFinishing:
		default:
			if out.conn != nil {
				out.conn.Close(transport.CodeShutdown, "the node is stopping")
			}
			out.setPhase(PhaseIdle)
		}
	}
	d.reportIfDone()
}

// sendAway asks the peer to end its connections. It then gives up its watches and requests, so it must have read all that this
// node has sent.
func (d *drainer) sendAway() {
	s := d.session
	d.sentAway = true
	for kind := range s.incoming {
		switch in := &s.incoming[kind]; {
		case in.conn == nil:
		case transport.Kind(kind) == transport.KindDatagram:
			in.conn.Close(transport.CodeShutdown, "the node is stopping")
		default:
			in.conn.SendConnMessage(wire.EncodeGoAway(transport.CodeShutdown, "the node is stopping"))
		}
	}
}

// reportIfDone tells the manager once all connections have ended.
func (d *drainer) reportIfDone() {
	s := d.session
	if !d.active || d.reported {
		return
	}
	if !d.sentAway && s.outgoing[transport.KindMain].phase != PhaseFinishing {
		d.sendAway()
	}
	for i := range s.outgoing {
		if s.outgoing[i].phase == PhaseFinishing {
			return
		}
	}
	if s.incoming[transport.KindMain].conn != nil || s.incoming[transport.KindBulk].conn != nil {
		return
	}
	d.reported = true
	s.tellManager(&DrainDone{s.peer})
}
