package logpb

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
)

func fullFrame() *Frame {
	events := bytes.Repeat([]byte("event"), 230)
	batches := []*Batch{{Epoch: 1, Count: 2, Events: events, Transaction: new(uint64(7))}, {Offset: 2}, {Events: events}}
	return &Frame{
		Node: 1, Number: 2, Piece: events, WholeSize: 3, SentAt: 4, LiveReceipt: &Receipt{Through: 5},
		Notes: []*Note{
			{TopicId: "ab", Order: &Order{After: &Mark{Offset: 1}, Batches: batches, Safe: 2}},
			{Report: &Report{Id: 1}},
		},
		Replies: []*Reply{{Tickets: []uint64{1, 2}, Answer: &Answer{Batches: batches, Lost: "why"}}},
		Part:    &Part{Slot: 1, Piece: events},
		Request: &Request{Append: &Append{Batch: batches[0]}},
	}
}

// FuzzPooledFrame compares the handwritten decoder with the generated one. No part of the result may share the memory
// of the input, which the remote reuses.
func FuzzPooledFrame(f *testing.F) {
	whole, _ := fullFrame().MarshalVT()
	f.Add(whole, uint16(0))
	f.Add(whole[:len(whole)-9], uint16(0))
	f.Add(append(whole[:len(whole):len(whole)], whole...), uint16(1))
	f.Fuzz(func(t *testing.T, data []byte, padding uint16) {
		before, _ := (&Frame{Piece: make([]byte, padding)}).MarshalVT()
		data = append(before, data...)
		want, got := &Frame{}, &Frame{}
		wantErr := want.UnmarshalVT(data)
		isValid := proto.Unmarshal(data, &Frame{}) == nil // the generated code accepts some that isn't
		err := got.UnmarshalPooled(data)
		clear(data)
		if isValid && wantErr == nil && (err != nil || !proto.Equal(got, want)) {
			t.Errorf("got %v with the error %v, want %v", got, err, want)
		}
		if wantErr != nil && err == nil {
			t.Errorf("got no error, want %v", wantErr)
		}
	})
}

func TestEachDecodedBatchHasItsOwnBuffer(t *testing.T) {
	buffers.Poison()
	want := fullFrame()
	data, _ := want.MarshalVT()
	got := &Frame{}
	if err := got.UnmarshalPooled(data); err != nil {
		t.Fatal(err)
	}
	stored := got.Notes[0].Order.Batches
	memory := MemoryOf(stored)
	memory.Release()
	if bytes.Contains(stored[0].Events, []byte("event")) {
		t.Error("the memory of a batch can't be given back")
	}
	want.Notes[0], got.Notes[0] = nil, nil
	if !proto.Equal(got, want) {
		t.Error("giving the batches of one note back has changed the rest of the frame")
	}
}
