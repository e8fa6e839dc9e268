package consensus

import (
	"google.golang.org/protobuf/proto"
)

// Result is a name of an earlier release.
//
// Deprecated: Use [Reply].
func Result[T proto.Message](res any, err error) (T, error) { return Reply[T](res, err) }

// GetResting is a name of an earlier release.
//
// Deprecated: Use [Status.GetQuiesced].
func (x *Status) GetResting() bool { return x.GetQuiesced() }
