package main

import (
	"bytes"
	"context"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Since feature level 7, the route "padded" adds to a counter whose state is so large that it changes through patches.
func init() {
	routes["padded"] = func(ctx context.Context, n *node.Node, r request) (number, error) {
		return ringactor.Request[number](ctx, n, counters, r.Key, wrapperspb.UInt64(uint64(r.Amount)), r.options()...)
	}
}

// padding is a field that the type of counters doesn't declare. Released data contains it, so never change it.
var padding = func() []byte {
	var text []byte
	for i := range 1000 {
		text = fmt.Appendln(text, i)
	}
	return protowire.AppendBytes(protowire.AppendTag(nil, 2, protowire.BytesType), text)
}()

// addPadded fails if a counter has lost any of its padding.
func addPadded(counter number, amount uint64) (number, error) {
	state := counter.ProtoReflect()
	if counter.GetValue() > 0 && !bytes.Equal(state.GetUnknown(), padding) {
		return nil, fmt.Errorf("the counter is %d, and its padding of %d bytes is wrong", counter.GetValue(), len(state.GetUnknown()))
	}
	if amount > 0 {
		counter.Value += int64(amount)
		state.SetUnknown(bytes.Clone(padding))
	}
	return wrapperspb.Int64(counter.GetValue()), nil
}
