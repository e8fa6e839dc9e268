package wire

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// The versions of the wire protocol that this program speaks. Each release raises both by one, so it connects only to its
// neighbours. Release 0.13 speaks the versions 1 and 2, and earlier ones only 1. The versions 1 to 3 have the same frames.
const (
	VersionMin = 2
	VersionMax = 3
)

// EncodeHello encodes the first connection message of a dialer.
func EncodeHello(h *Hello) []byte {
	return encodeConnMessage(&ConnMessage{Body: &ConnMessage_Hello{Hello: h}})
}

// EncodeHelloAck encodes the answer to a Hello.
func EncodeHelloAck(h *Hello) []byte {
	return encodeConnMessage(&ConnMessage{Body: &ConnMessage_HelloAck{HelloAck: &HelloAck{Hello: h, Wire: VersionMax}}})
}

// EncodeGoAway encodes the request to end a connection in good order.
func EncodeGoAway(code transport.Code, reason string) []byte {
	return encodeConnMessage(&ConnMessage{Body: &ConnMessage_GoAway{GoAway: &GoAway{Code: uint32(code), Reason: reason}}})
}

// EncodeGoAwayAck encodes the answer to a GoAway, after which nothing more is sent.
func EncodeGoAwayAck() []byte {
	return encodeConnMessage(&ConnMessage{Body: &ConnMessage_GoAwayAck{GoAwayAck: &GoAwayAck{}}})
}

func encodeConnMessage(g *ConnMessage) []byte {
	b, err := proto.Marshal(g)
	if err != nil {
		panic(fmt.Sprintf("remote: encoding a connection message of this node: %v", err))
	}
	return b
}

// DecodeConnMessage reads a connection message of a peer. Its error is a *transport.CloseError.
func DecodeConnMessage(b []byte) (*ConnMessage, error) {
	var g ConnMessage
	if len(b) > transport.ConnMessageMax {
		return nil, &transport.CloseError{Code: transport.CodeFrameTooLarge, Reason: fmt.Sprintf("a connection message of %d bytes: at most %d", len(b), transport.ConnMessageMax)}
	}
	if err := proto.Unmarshal(b, &g); err != nil || g.Body == nil {
		return nil, transport.ProtocolError("a connection message can't be read")
	}
	return &g, nil
}
