package consensus

import (
	"google.golang.org/protobuf/proto"
)

// Deprecated: Use [Reply].
func Result[T proto.Message](res any, err error) (T, error) { return Reply[T](res, err) }

// Deprecated: Use [Status.GetQuiesced].
func (x *Status) GetResting() bool { return x.GetQuiesced() }
