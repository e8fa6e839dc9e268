package storesuite

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	admin "github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit/versus/deployed"
)

// records keeps the counter of a key in the first bytes of its state, and the data after it.
var records = ringactor.Durable("record", func(_ *ringactor.Turn, state *wrapperspb.BytesValue, request proto.Message) (proto.Message, error) {
	r, err := recordOf(state)
	if err != nil {
		return nil, err
	}
	switch m := request.(type) {
	case *emptypb.Empty:
		return state, nil
	case *wrapperspb.BytesValue:
		copy(r.data, m.GetValue())
		binary.BigEndian.PutUint64(state.GetValue(), uint64(r.counter+1)) //nolint:gosec // not negative
		return wrapperspb.Int64(r.counter + 1), nil
	}
	return nil, ringactor.Unhandled(request)
})

func recordOf(state *wrapperspb.BytesValue) (record, error) {
	b := state.GetValue()
	if len(b) < counterBytes {
		return record{}, fmt.Errorf("the state has only %d bytes", len(b))
	}
	return record{int64(binary.BigEndian.Uint64(b)), b[counterBytes:]}, nil //nolint:gosec // the model checks it
}

type rivvenStore struct {
	node  *node.Node
	admin admin.Durable
}

func openRivven(ctx context.Context, j deployed.Job) (store, error) {
	n, kind, err := j.Join(ctx, records.Name)
	return rivvenStore{n, kind}, err
}

// encode writes the lines that an export of the keys would have.
func (rivvenStore) encode(m *model) []byte {
	file := make([]byte, 0, len(m.keys)*dataBytes*3/2)
	for i := range m.keys {
		file = fmt.Appendf(file, `{"key":%q,"state":{"type":"google.protobuf.BytesValue","value":"`, m.keys[i].name())
		file = base64.StdEncoding.AppendEncode(file, append(make([]byte, counterBytes), m.initial(i)...))
		file = append(file, "\"}}\n"...)
	}
	return file
}

func (s rivvenStore) load(ctx context.Context, file []byte) (int, error) {
	done, err := s.admin.Import(ctx, bytes.NewReader(file), admin.ImportOptions{})
	return done.Imported, err
}

func (rivvenStore) afterLoad(context.Context) error { return nil }

func (s rivvenStore) update(ctx context.Context, _ int, key string, patch []byte) (int64, error) {
	counter, err := ringactor.Request[*wrapperspb.Int64Value](ctx, s.node, records, key, wrapperspb.Bytes(patch))
	return counter.GetValue(), err
}

func (s rivvenStore) read(ctx context.Context, _ int, key string) (record, error) {
	state, err := ringactor.Request[*wrapperspb.BytesValue](ctx, s.node, records, key, &emptypb.Empty{})
	if err != nil {
		return record{}, err
	}
	return recordOf(state)
}

func (s rivvenStore) scan(ctx context.Context, visit func(string, record) error) error {
	for next, err := range ringactor.Scan[*wrapperspb.BytesValue](ctx, s.node, records) {
		if err != nil {
			return err
		}
		r, err := recordOf(next.State)
		if err != nil {
			return err
		}
		if err := visit(next.Key, r); err != nil {
			return err
		}
	}
	return nil
}
