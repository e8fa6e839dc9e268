package delivery

import (
	"fmt"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/shorten"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// Inbox delivers the frames of one stream, or of one datagram flow, to their targets. Only one goroutine may use it at a time.
type Inbox struct {
	core    *Core
	peer    *Peer
	from    *actors.PeerInfo
	class   actors.Class
	address string // of this node, for the PIDs of targets
	frame   wire.FrameView
	targets []*inTarget
	senders []*actor.PID
	types   []wire.MessageType
	scratch wire.MessageType
	unnamed inTarget        // the target of a frame that names no slot
	partial *partialMessage // a message of which some chunks are missing
	batch   batch
}

// inTarget is an entry in the table of target names.
type inTarget struct {
	pid      *actor.PID
	reserved typeSet // nil if the name is not reserved
	resolved resolvedActor
	backlog  *actors.Backlog // nil before the first message
}

// NewInbox returns the inbox for one class of a connection with the peer. from is the peer as its Hello describes it.
func (p *Peer) NewInbox(from *actors.PeerInfo, class actors.Class) *Inbox {
	return &Inbox{core: p.core, peer: p, from: from, class: class, address: p.core.Self.Load().Address}
}

// UnknownMessage is the message of dead letters for messages of a peer whose type is unknown here or whose bytes are invalid.
type UnknownMessage struct {
	TypeName string
	Bytes    int
	Err      error
}

// Receive handles one frame. An error closes the connection.
func (in *Inbox) Receive(b []byte) error {
	if in.batch.open {
		return in.receive(b)
	}
	in.BeginRead()
	defer in.EndRead()
	return in.receive(b)
}

func (in *Inbox) receive(b []byte) error {
	in.batch.frames++
	in.batch.bytes += uint64(len(b))
	f := &in.frame
	if err := f.Parse(b); err != nil {
		return err
	}
	if f.Kind == wire.Frame_CHUNK || in.partial != nil {
		return in.chunk(f)
	}
	in.batch.messages++
	if f.Kind == wire.Frame_HEARTBEAT {
		in.peer.in[in.class].heartbeats.Add(1)
		return nil
	}
	target, err := in.target(f)
	if err != nil {
		return err
	}
	sender, err := in.sender(f)
	if err != nil {
		return err
	}
	if f.Kind == wire.Frame_MESSAGE {
		kind, err := in.messageType(f)
		if err != nil {
			return err
		}
		if f.Total != 0 {
			return in.begin(f, target, sender, kind)
		}
		in.deliver(target, sender, kind)
		return nil
	}
	if sender == nil && f.Kind != wire.Frame_STOP {
		return transport.ProtocolError("a frame of kind %d has no sender", f.Kind)
	}
	in.deliverBatch() // earlier messages come first
	in.deliverSystem(target, sender)
	return nil
}

func tableError(what string, slot uint32) *transport.CloseError {
	return &transport.CloseError{Code: transport.CodeTable, Reason: fmt.Sprintf("%s uses the undefined slot %d", what, slot)}
}

func (in *Inbox) target(f *wire.FrameView) (*inTarget, error) {
	if f.Target > wire.NameSlots {
		return nil, tableError("the target", f.Target)
	}
	t := &in.unnamed
	switch {
	case f.TargetID != nil:
		if len(f.TargetID) > wire.InternMax && f.Target != 0 {
			return nil, transport.ProtocolError("a name of %d bytes is too long for a table", len(f.TargetID))
		}
		if f.Target != 0 {
			if in.targets == nil {
				in.targets = make([]*inTarget, wire.NameSlots)
			}
			t = new(inTarget)
			in.targets[f.Target-1] = t
		}
		id := string(f.TargetID)
		*t = inTarget{pid: actor.NewPID(in.address, id), reserved: in.core.reserved.of(id)}
	case f.Target == 0 || in.targets == nil || in.targets[f.Target-1] == nil:
		return nil, tableError("the target", f.Target)
	default:
		t = in.targets[f.Target-1]
	}
	if f.TargetRequest != 0 {
		in.unnamed = inTarget{pid: &actor.PID{Address: t.pid.Address, Id: t.pid.Id, RequestId: f.TargetRequest}, reserved: t.reserved}
		return &in.unnamed, nil
	}
	return t, nil
}

func (in *Inbox) sender(f *wire.FrameView) (*actor.PID, error) {
	if f.Sender > wire.NameSlots {
		return nil, tableError("the sender", f.Sender)
	}
	var pid *actor.PID
	switch {
	case f.SenderID != nil:
		if len(f.SenderID)+len(f.SenderAddress) > wire.InternMax && f.Sender != 0 {
			return nil, transport.ProtocolError("a name of %d bytes is too long for a table", len(f.SenderID)+len(f.SenderAddress))
		}
		address := string(f.SenderAddress)
		if address == "" {
			address = in.from.Address
		} else if err := CheckAddress(address); err != nil && !isKindAddress(address) {
			return nil, transport.ProtocolError("%v", err)
		}
		pid = actor.NewPID(address, string(f.SenderID))
		if f.Sender != 0 {
			if in.senders == nil {
				in.senders = make([]*actor.PID, wire.NameSlots)
			}
			in.senders[f.Sender-1] = pid
		}
	case f.Sender == 0:
		return nil, nil
	case in.senders == nil || in.senders[f.Sender-1] == nil:
		return nil, tableError("the sender", f.Sender)
	default:
		pid = in.senders[f.Sender-1]
	}
	if f.SenderRequest != 0 {
		pid = &actor.PID{Address: pid.Address, Id: pid.Id, RequestId: f.SenderRequest}
	}
	return pid, nil
}

func (in *Inbox) messageType(f *wire.FrameView) (*wire.MessageType, error) {
	if f.TypeName == nil {
		if f.Typ == 0 || int(f.Typ) > len(in.types) {
			return nil, tableError("the type", f.Typ)
		}
		return &in.types[f.Typ-1], nil
	}
	kind := in.core.codec.TypeOf(string(f.TypeName), string(f.Serializer))
	switch {
	case f.Typ == 0:
		in.scratch = kind
		return &in.scratch, nil
	case f.Typ > wire.TypeSlots || int(f.Typ) > len(in.types)+1 || len(f.TypeName) > wire.InternMax:
		return nil, tableError("the type", f.Typ)
	case int(f.Typ) == len(in.types)+1:
		in.types = append(in.types, kind)
	default:
		in.types[f.Typ-1] = kind
	}
	return &in.types[f.Typ-1], nil
}

func (in *Inbox) deliver(target *inTarget, sender *actor.PID, kind *wire.MessageType) {
	id := target.pid.Id
	defer in.core.recovered(id)
	if why := in.rejectsSender(sender); why != "" {
		in.refuse(target, nil, kind.Name, why)
		return
	}
	if id != actors.NameBootstrap && !in.core.isMember(in.from) && !in.isAnswer(id) {
		if why := in.core.restricts(in.from); why != "" {
			in.refuse(target, sender, kind.Name, why)
			return
		}
	}
	if in.core.ReleaseError(in.from) != nil {
		in.core.metrics.refusedFrames.Add(1) // no warning, because the refusal of the connection is logged
		in.answerDead(target, sender)
		return
	}
	if wire.Transient(id) {
		if why := in.rejectsAnswer(id); why != "" {
			in.refuse(target, nil, kind.Name, why)
			return
		}
	}
	if target.reserved != nil {
		if _, ok := target.reserved[protoreflect.FullName(kind.Name)]; !ok || kind.Serializer != nil {
			in.refuse(target, sender, kind.Name, "the reserved actor does not accept this type from other nodes")
			return
		}
	}
	if !kind.Known {
		in.publishUnknown(target, sender, kind, fmt.Errorf("type %s is unknown here", shorten.Quote(kind.Name)))
		return
	}
	message, err := kind.Decode(in.frame.Payload)
	if err != nil {
		in.publishUnknown(target, sender, kind, err)
		return
	}
	if _, system := message.(actor.SystemMessage); system {
		in.refuse(target, sender, kind.Name, "system messages are not accepted as user messages")
		return
	}
	if target.reserved != nil {
		wrapped := in.wrap(target, message)
		if wrapped == nil {
			in.refuse(target, sender, kind.Name, "too many of the peer's messages wait for the actor")
			return
		}
		message = wrapped
	}
	if sender != nil || in.frame.Headers != nil {
		message = &actor.MessageEnvelope{Header: in.frame.Headers, Message: message, Sender: sender}
	}
	in.addToBatch(target, message)
}

// refuse drops a message that its target doesn't accept from this peer. A request is answered, so that it fails at once.
func (in *Inbox) refuse(target *inTarget, sender *actor.PID, what, why string) {
	in.core.metrics.refusedFrames.Add(1)
	in.core.WarnLimited(&in.core.refusedIn, "message refused", zap.Stringer("peer", in.from), zap.String("target", shorten.Quote(target.pid.Id)),
		zap.String("type", shorten.Quote(what)), zap.Stringer("class", in.class), zap.String("reason", why))
	in.answerDead(target, sender)
}

// answerDead answers a request whose target gets no messages from this peer, so that the request fails at once.
func (in *Inbox) answerDead(target *inTarget, sender *actor.PID) {
	if sender == nil {
		return
	}
	process, _ := in.core.system.ProcessRegistry.Get(sender)
	process.SendUserMessage(sender, &actor.DeadLetterResponse{Target: actor.NewPID(in.address, target.pid.Id)})
}

// publishUnknown publishes a dead letter for a message that can't be decoded.
func (in *Inbox) publishUnknown(target *inTarget, sender *actor.PID, kind *wire.MessageType, err error) {
	in.core.metrics.unknownTypes.Add(1)
	in.core.system.EventStream.Publish(&actor.DeadLetterEvent{
		PID: target.pid, Sender: sender, Message: &UnknownMessage{TypeName: kind.Name, Bytes: len(in.frame.Payload), Err: err},
	})
}

// deliverSystem handles the frames WATCH, UNWATCH, TERMINATED and STOP.
func (in *Inbox) deliverSystem(target *inTarget, sender *actor.PID) {
	c, id := in.core, target.pid.Id
	defer c.recovered(id)
	if why := c.restricts(in.from); why != "" && in.frame.Kind != wire.Frame_TERMINATED { // TERMINATED answers a watch of this node
		in.refuse(target, nil, in.frame.Kind.String(), why)
		if in.frame.Kind == wire.Frame_WATCH {
			in.refuseWatch(target, in.watcher(sender), actor.TerminatedReason_AddressTerminated)
		}
		return
	}
	switch in.frame.Kind {
	case wire.Frame_WATCH:
		in.onWatch(target, sender)
	case wire.Frame_UNWATCH:
		in.peer.watches.removeIn(sender.Id, id)
		c.deliverSystem(id, &actor.Unwatch{Watcher: in.watcher(sender)})
	case wire.Frame_TERMINATED:
		in.peer.terminate(id, sender.Id, terminatedReason(in.frame.Reason))
	case wire.Frame_STOP:
		if target.reserved != nil || !addressable(id) {
			in.refuse(target, nil, "stop", "the name is reserved")
			return
		}
		c.deliverSystem(id, &actor.Stop{})
	default:
		in.refuse(target, nil, in.frame.Kind.String(), "this kind of frame is unknown")
	}
}

// addressable reports whether an actor may be watched or stopped from other nodes. Futures and protoactor-go's own processes may not.
func addressable(id string) bool {
	return !wire.Transient(id) && id != "deadletter" && id != "eventstream" && !strings.HasPrefix(id, "guardian")
}

// watcher returns the PID of a watcher as this node knows it. Its address is always the peer's, whatever the frame says.
func (in *Inbox) watcher(sender *actor.PID) *actor.PID {
	return actor.NewPID(in.from.Address, sender.Id)
}

// onWatch registers a watch, or answers that its target doesn't exist.
func (in *Inbox) onWatch(target *inTarget, sender *actor.PID) {
	c, id := in.core, target.pid.Id
	watcher := in.watcher(sender)
	_, found := c.system.ProcessRegistry.GetLocal(id)
	why := actor.TerminatedReason_NotFound
	if found && in.frame.Reason == wire.WatchRepeated && in.peer.watches.hasEnded(watcher.Id, id) {
		why = actor.TerminatedReason_AddressTerminated
	} else if found && addressable(id) {
		if in.peer.watches.addIn(watcher.Id, id, c.limits.Watches) {
			c.deliverSystem(id, &actor.Watch{Watcher: watcher})
			return
		}
		c.metrics.watchOverflows.Add(1)
		why = actor.TerminatedReason_AddressTerminated
	}
	in.refuseWatch(target, watcher, why)
}

// refuseWatch answers a watch with Terminated.
func (in *Inbox) refuseWatch(target *inTarget, watcher *actor.PID, why actor.TerminatedReason) {
	in.peer.Enqueue(actors.Default, wire.Item{Kind: uint8(wire.Frame_TERMINATED), Target: watcher, Sender: target.pid, Reason: uint8(why)})
}

func terminatedReason(v uint32) actor.TerminatedReason {
	switch why := actor.TerminatedReason(v); why {
	case actor.TerminatedReason_Stopped, actor.TerminatedReason_AddressTerminated, actor.TerminatedReason_NotFound:
		return why
	}
	return actor.TerminatedReason_Stopped
}

func typeName(v any) string { return fmt.Sprintf("%T", v) }
