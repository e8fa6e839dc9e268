package wire

import "google.golang.org/protobuf/proto"

// GeneratedMessage has the methods that protoc-gen-go-vtproto generates. They take a third of the time of the protobuf library, but write
// maps in random order, accept invalid UTF-8 and follow any depth of nesting. Package protoshape avoids or checks these cases.
type GeneratedMessage interface {
	proto.Message
	vtMethods
}

type vtMethods interface {
	SizeVT() int
	MarshalToSizedBufferVT(dst []byte) (int, error)
	UnmarshalVT(b []byte) error
}

// complete reports whether a message has handwritten methods. They handle every message of the type, so those checks are not needed.
func complete(m vtMethods) bool {
	_, ok := m.(interface{ CompleteVT() })
	return ok
}

// pooled is a message whose receiver gives its large fields back to package buffers, so it takes them from there.
type pooled interface{ UnmarshalPooled(b []byte) error }
