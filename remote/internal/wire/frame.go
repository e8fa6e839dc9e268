package wire

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/runtime/protoimpl"

	"github.com/hupe1980/rivven-cluster/internal/protoshape"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// Field numbers of Frame in wire.proto. Frames are encoded and decoded by hand, because that is most of the cost of a
// small message. A test compares the result with the generated code.
const (
	fieldKind            = 1
	FieldTarget          = 2
	fieldTargetID        = 3
	fieldTargetRequest   = 4
	fieldSender          = 5
	fieldSenderAddress   = 6
	fieldSenderID        = 7
	fieldSenderRequest   = 8
	fieldType            = 9
	fieldTypeName        = 10
	fieldSerializer      = 11
	fieldHeaders         = 12
	fieldReason          = 13
	fieldPadding         = 14
	fieldPayload         = 15
	fieldTotal           = 16
	FrameHeadersMax      = 256
	NameMax              = 1024 // bytes of an id, an address or a type name on the wire
	InternMax            = 256  // longer names are sent in full each time
	NameSlots            = 1024
	TypeSlots            = 1024
	HeartbeatPaddingSize = 24
)

// FrameView holds the fields of a received frame. Its slices refer to the buffer that the frame was read from.
type FrameView struct {
	Kind                 Frame_Kind
	Target, Sender, Typ  uint32
	TargetRequest        uint32
	SenderRequest        uint32
	Reason               uint32
	Total                uint32
	TargetID, SenderID   []byte // nil if the frame has only the slot of the name
	SenderAddress        []byte
	TypeName, Serializer []byte
	Payload              []byte
	Headers              map[string]string
	headerKey            string
	headerOpen           bool
}

// Parse reads a frame. The fields refer to b, so they are valid as long as b is.
func (f *FrameView) Parse(b []byte) error {
	*f = FrameView{}
	for len(b) > 0 {
		number, wire, n := consumeTag(b)
		if n < 0 {
			return transport.ProtocolError("a frame's tag can't be read")
		}
		b = b[n:]
		switch wire {
		case protowire.VarintType:
			v, n := transport.ConsumeVarint(b)
			if n < 0 {
				return transport.ProtocolError("field %d of a frame can't be read", number)
			}
			b = b[n:]
			if v > 1<<32-1 {
				return transport.ProtocolError("field %d of a frame is too large", number)
			}
			f.number(number, uint32(v))
		case protowire.BytesType:
			size, n := transport.ConsumeVarint(b)
			if n < 0 || size > uint64(len(b)-n) {
				return transport.ProtocolError("field %d of a frame can't be read", number)
			}
			v := b[n : n+int(size)] //nolint:gosec // it is at most the length
			b = b[n+len(v):]
			if number == fieldPayload {
				f.Payload = v
			} else if err := f.bytes(number, v); err != nil {
				return err
			}
		default:
			n := protowire.ConsumeFieldValue(number, wire, b)
			if n < 0 {
				return transport.ProtocolError("field %d of a frame can't be read", number)
			}
			b = b[n:]
		}
	}
	if f.headerOpen {
		return transport.ProtocolError("a header has no value")
	}
	return nil
}

// consumeTag reads a tag of one byte, the usual case, without a call to the library.
func consumeTag(b []byte) (protowire.Number, protowire.Type, int) {
	if c := b[0]; c >= 1<<3 && c < 0x80 {
		return protowire.Number(c >> 3), protowire.Type(c & 7), 1
	}
	return protowire.ConsumeTag(b)
}

func (f *FrameView) number(field protowire.Number, v uint32) {
	switch field {
	case fieldKind:
		f.Kind = Frame_Kind(v)
	case FieldTarget:
		f.Target = v
	case fieldTargetRequest:
		f.TargetRequest = v
	case fieldSender:
		f.Sender = v
	case fieldSenderRequest:
		f.SenderRequest = v
	case fieldType:
		f.Typ = v
	case fieldReason:
		f.Reason = v
	case fieldTotal:
		f.Total = v
	}
}

func (f *FrameView) bytes(field protowire.Number, v []byte) error {
	switch field {
	case fieldPadding:
		return nil
	case fieldHeaders:
		return f.header(string(v))
	}
	if len(v) > NameMax {
		return transport.ProtocolError("a name of %d bytes in field %d: at most %d", len(v), field, NameMax)
	}
	switch field {
	case fieldTargetID:
		f.TargetID = v
	case fieldSenderID:
		f.SenderID = v
	case fieldSenderAddress:
		f.SenderAddress = v
	case fieldTypeName:
		f.TypeName = v
	case fieldSerializer:
		f.Serializer = v
	}
	return nil
}

func (f *FrameView) header(v string) error {
	if !f.headerOpen {
		f.headerKey, f.headerOpen = v, true
		return nil
	}
	if f.Headers == nil {
		f.Headers = make(map[string]string)
	}
	if len(f.Headers) == FrameHeadersMax {
		return transport.ProtocolError("more than %d headers", FrameHeadersMax)
	}
	f.Headers[f.headerKey], f.headerOpen = v, false
	return nil
}

// Item is a frame that waits in an outbox.
type Item struct {
	Target  *actor.PID
	Sender  *actor.PID
	Msg     any // *encoded if a Serializer has encoded it
	Headers map[string]string
	Size    uint32 // of the message's bytes
	Kind    uint8  // a Frame_Kind
	Reason  uint8  // an actor.TerminatedReason, or WatchRepeated
}

// encoded is a message that is not a protobuf message, with its bytes.
type encoded struct {
	original             any
	bytes                []byte
	typeName, serializer string
}

// Message returns the message as the application sent it.
func (it *Item) Message() any {
	if e, ok := it.Msg.(*encoded); ok {
		return e.original
	}
	return it.Msg
}

// form returns the Shape of its message's type, or nil if a Serializer has encoded the message.
func (it *Item) form() *protoshape.Shape {
	if m, ok := it.Msg.(proto.Message); ok {
		return protoshape.Of(m.ProtoReflect().Descriptor())
	}
	return nil
}

// Cost returns the bytes that an item counts for in its queue: those of the message and of the item itself.
func (it *Item) Cost() int { return int(it.Size) + 64 }

// Encoder writes the frames of one stream. Its tables mirror those of the receiver: the slot of a name follows from its hash, and a new
// name replaces the old one in its slot.
type Encoder struct {
	self       string // this node's address, which frames omit
	limit      int
	Intern     bool
	targets    []string
	senders    []string
	types      map[protoreflect.MessageDescriptor]outType
	typeSize   uint32
	ChunkedMax int          // the largest message that may be sent in chunks; 0: none
	ChunkRest  []byte       // the part of a message in chunks that was not sent yet
	last       reflect.Type // the Go type of the last message if it was generated code, and its entry in types
	lastType   outType
}

// outType is an entry in the table of message types.
type outType struct {
	slot uint32
	form *protoshape.Shape
}

// NewEncoder returns an encoder for frames of at most limit bytes. self is the address of this node. If intern is set, actors are named
// by their slots after the first frame.
func NewEncoder(self string, limit int, intern bool) *Encoder {
	return &Encoder{self: self, limit: limit, Intern: intern}
}

// Append appends one frame with its length before it. If it fails, dst is returned unchanged.
func (e *Encoder) Append(dst []byte, it *Item) ([]byte, error) {
	start := len(dst)
	guess := protowire.SizeVarint(uint64(it.Size) + 24)
	for range guess {
		dst = append(dst, 0)
	}
	dst, err := e.AppendBody(dst, it)
	if err != nil {
		return dst[:start], err
	}
	body := len(dst) - start - guess
	if size := protowire.SizeVarint(uint64(body)); size != guess {
		dst = slices.Grow(dst, size)
		moved := dst[:start+size+body]
		copy(moved[start+size:], dst[start+guess:])
		dst = moved
	}
	protowire.AppendVarint(dst[:start], uint64(body))
	return dst, nil
}

// AppendBody appends one frame without its length.
func (e *Encoder) AppendBody(dst []byte, it *Item) ([]byte, error) {
	start := len(dst)
	kind := Frame_Kind(it.Kind)
	if kind != Frame_MESSAGE {
		dst = appendNumber(dst, fieldKind, uint32(kind))
	}
	if it.Target != nil {
		dst = e.appendTarget(dst, it.Target)
	}
	if it.Sender != nil {
		dst = e.appendSender(dst, it.Sender)
	}
	switch kind {
	case Frame_WATCH:
		if it.Reason == 0 {
			return dst, nil
		}
		return appendNumber(dst, fieldReason, uint32(it.Reason)), nil
	case Frame_TERMINATED:
		return appendNumber(dst, fieldReason, uint32(it.Reason)), nil
	case Frame_HEARTBEAT:
		return appendText(dst, fieldPadding, heartbeatPadding), nil
	case Frame_MESSAGE:
	default:
		return dst, nil
	}
	dst, form, defined := e.appendType(dst, it)
	dst = appendHeaders(dst, it.Headers)
	dst = appendLengthOf(dst, fieldPayload, int(it.Size))
	payload := len(dst)
	var err error
	if dst, err = appendPayload(dst, it, form); err == nil && len(dst)-payload != int(it.Size) {
		err = changedError(it, len(dst)-payload)
	}
	if err == nil && len(dst)-start > e.limit {
		err = fmt.Errorf("its frame of %d bytes is over the limit of %d", len(dst)-start, e.limit)
	}
	if err != nil && e.Intern {
		e.forget(it, defined)
	}
	return dst, err
}

func appendPayload(dst []byte, it *Item, form *protoshape.Shape) ([]byte, error) {
	if other, ok := it.Msg.(*encoded); ok {
		return append(dst, other.bytes...), nil
	}
	return AppendMessage(dst, it.Msg, int(it.Size), form)
}

func changedError(it *Item, size int) error {
	return fmt.Errorf("it was %d bytes when it was sent and is %d now: messages must not change once sent", it.Size, size)
}

func appendHeaders(dst []byte, headers map[string]string) []byte {
	if len(headers) == 0 {
		return dst
	}
	for _, key := range slices.Sorted(maps.Keys(headers)) {
		dst = appendText(dst, fieldHeaders, key)
		dst = appendText(dst, fieldHeaders, headers[key])
	}
	return dst
}

var heartbeatPadding = string(make([]byte, HeartbeatPaddingSize))

// forget removes the table entries of a frame that is not sent.
func (e *Encoder) forget(it *Item, defined protoreflect.MessageDescriptor) {
	if defined != nil {
		delete(e.types, defined)
		e.typeSize--
		e.last = nil
	}
	if e.targets != nil && it.Target != nil {
		e.targets[SlotOf("", it.Target.Id)-1] = ""
	}
	if e.senders != nil && it.Sender != nil {
		e.senders[SlotOf(e.wireAddress(it.Sender), it.Sender.Id)-1] = ""
	}
}

func (e *Encoder) appendTarget(dst []byte, pid *actor.PID) []byte {
	if e.Intern && len(pid.Id) <= InternMax && !Transient(pid.Id) {
		if e.targets == nil {
			e.targets = make([]string, NameSlots)
		}
		slot := SlotOf("", pid.Id)
		dst = appendNumber(dst, FieldTarget, slot)
		if e.targets[slot-1] != pid.Id {
			e.targets[slot-1] = pid.Id
			dst = appendText(dst, fieldTargetID, pid.Id)
		}
	} else {
		dst = appendText(dst, fieldTargetID, pid.Id)
	}
	if pid.RequestId != 0 {
		dst = appendNumber(dst, fieldTargetRequest, pid.RequestId)
	}
	return dst
}

// wireAddress returns a PID's address as frames contain it. It is empty for actors of this node: the receiver knows its address.
func (e *Encoder) wireAddress(pid *actor.PID) string {
	if pid.Address == e.self || pid.Address == LocalAddress {
		return ""
	}
	return pid.Address
}

// LocalAddress is the address of an actor system without a remote.
const LocalAddress = "nonhost"

func (e *Encoder) appendSender(dst []byte, pid *actor.PID) []byte {
	address := e.wireAddress(pid)
	inFull := true
	if e.Intern && len(pid.Id)+len(address) <= InternMax && !Transient(pid.Id) {
		if e.senders == nil {
			e.senders = make([]string, NameSlots)
		}
		slot := SlotOf(address, pid.Id)
		dst = appendNumber(dst, fieldSender, slot)
		inFull = !sameName(e.senders[slot-1], address, pid.Id)
		if inFull {
			e.senders[slot-1] = address + "/" + pid.Id
		}
	}
	if inFull {
		if address != "" {
			dst = appendText(dst, fieldSenderAddress, address)
		}
		dst = appendText(dst, fieldSenderID, pid.Id)
	}
	if pid.RequestId != 0 {
		dst = appendNumber(dst, fieldSenderRequest, pid.RequestId)
	}
	return dst
}

func sameName(joined, address, id string) bool {
	return len(joined) == len(address)+1+len(id) && joined[:len(address)] == address && joined[len(address)+1:] == id
}

// appendType also returns the Shape of the type, and the type itself if this frame defines its slot.
func (e *Encoder) appendType(dst []byte, it *Item) ([]byte, *protoshape.Shape, protoreflect.MessageDescriptor) {
	if other, ok := it.Msg.(*encoded); ok {
		dst = appendText(dst, fieldTypeName, other.typeName)
		return appendText(dst, fieldSerializer, other.serializer), nil, nil
	}
	goType := reflect.TypeOf(it.Msg)
	if goType != e.last {
		view := it.Msg.(proto.Message).ProtoReflect()
		known, ok := e.types[view.Descriptor()]
		if !ok {
			return e.defineType(dst, view.Descriptor())
		}
		if !ofGeneratedCode(view.Type(), goType) {
			return appendNumber(dst, fieldType, known.slot), known.form, nil
		}
		e.last, e.lastType = goType, known
	}
	return appendNumber(dst, fieldType, e.lastType.slot), e.lastType.form, nil
}

// ofGeneratedCode reports whether a Go type belongs to exactly one message type. A dynamic message may have any type.
func ofGeneratedCode(t protoreflect.MessageType, goType reflect.Type) bool {
	info, ok := t.(*protoimpl.MessageInfo)
	return ok && info.GoReflectType == goType
}

// defineType appends the full name of a type, and assigns a slot to it if one is free.
func (e *Encoder) defineType(dst []byte, descriptor protoreflect.MessageDescriptor) ([]byte, *protoshape.Shape, protoreflect.MessageDescriptor) {
	name, form := string(descriptor.FullName()), protoshape.Of(descriptor)
	if !e.Intern || e.typeSize >= TypeSlots || len(name) > InternMax {
		return appendText(dst, fieldTypeName, name), form, nil
	}
	if e.types == nil {
		e.types = make(map[protoreflect.MessageDescriptor]outType)
	}
	e.typeSize++
	e.types[descriptor] = outType{slot: e.typeSize, form: form}
	dst = appendNumber(dst, fieldType, e.typeSize)
	return appendText(dst, fieldTypeName, name), form, descriptor
}

func appendNumber(dst []byte, field protowire.Number, v uint32) []byte {
	if field < 16 && v < 0x80 {
		return append(dst, byte(field)<<3|byte(protowire.VarintType), byte(v))
	}
	return protowire.AppendVarint(protowire.AppendTag(dst, field, protowire.VarintType), uint64(v))
}

// appendLengthOf appends the tag of a field and the number of its bytes.
func appendLengthOf(dst []byte, field protowire.Number, size int) []byte {
	if field < 16 && size < 0x80 {
		return append(dst, byte(field)<<3|byte(protowire.BytesType), byte(size))
	}
	return protowire.AppendVarint(protowire.AppendTag(dst, field, protowire.BytesType), uint64(size)) //nolint:gosec // a length
}

func appendText(dst []byte, field protowire.Number, v string) []byte {
	return append(appendLengthOf(dst, field, len(v)), v...)
}

// SlotOf returns the slot of a name, by FNV-1a over address and id.
func SlotOf(address, id string) uint32 {
	h := uint32(2166136261)
	for i := range len(address) {
		h = (h ^ uint32(address[i])) * 16777619
	}
	h = (h ^ '/') * 16777619
	for i := range len(id) {
		h = (h ^ uint32(id[i])) * 16777619
	}
	return h%NameSlots + 1
}

const (
	AskPrefix    = "ask$"
	futurePrefix = "future$"
)

// Transient reports whether an id belongs to a process that waits for a single answer.
func Transient(id string) bool {
	return strings.HasPrefix(id, futurePrefix) || strings.HasPrefix(id, AskPrefix)
}

// WatchRepeated is the reason in a WATCH frame that repeats a watch after a reconnect.
const WatchRepeated = 1
