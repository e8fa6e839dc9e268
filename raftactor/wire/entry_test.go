package wire

import (
	"bytes"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

func TestLogEntryIsEncodedAndDecodedAsByTheLibrary(t *testing.T) {
	id := &consensus.ProposalID{Session: 3, Sequence: 1 << 50}
	for _, c := range []struct {
		origin, number uint64
		id             *consensus.ProposalID
		command        *anypb.Any
	}{
		{1<<64 - 1, 1, nil, consensus.Pack(wrapperspb.String("set a 1"))},
		{5, 300, id, consensus.Pack(wrapperspb.String(strings.Repeat("set a 1", 30)))},
		{5, 300, id, &anypb.Any{}},
		{0, 0, nil, nil},
		{5, 6, nil, nil},
	} {
		message := &LogEntry{Format: EntryFormat, Origin: c.origin, Number: c.number, Id: c.id}
		if message.Body = (&LogEntry_OpenSession_{OpenSession: &LogEntry_OpenSession{}}); c.command != nil {
			message.Body = &LogEntry_Command{Command: c.command}
		}
		want, err := proto.Marshal(message)
		if err != nil {
			t.Fatal(err)
		}
		got := AppendEntry(nil, c.origin, c.number, c.id, c.command)
		if !bytes.Equal(got, want) {
			t.Errorf("%v: % x, want % x", message, got, want)
		}
		if CommandSize(c.command) != proto.Size(c.command) {
			t.Errorf("%v: command of %d bytes, want %d", message, CommandSize(c.command), proto.Size(c.command))
		}
		back, err := DecodeEntry(want)
		if err != nil || back.Format != EntryFormat || back.Origin != c.origin || back.Number != c.number || !proto.Equal(back.ID, c.id) || back.OpensSession != (c.command == nil) {
			t.Errorf("%v: read %+v, %v", message, back, err)
		}
		if c.command != nil && (string(back.Command.URL) != c.command.GetTypeUrl() || !bytes.Equal(back.Command.Value, c.command.GetValue())) {
			t.Errorf("%v: read command %+v", message, back.Command)
		}
	}
}

// FuzzLogEntry checks that what the library can decode is decoded in the same way here.
func FuzzLogEntry(f *testing.F) {
	f.Add(AppendEntry(nil, 1, 2, &consensus.ProposalID{Session: 1, Sequence: 2}, consensus.Pack(wrapperspb.String("set a 1"))))
	f.Add(AppendEntry(nil, 1, 2, nil, nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		message := &LogEntry{}
		got, err := DecodeEntry(b)
		if proto.Unmarshal(b, message) != nil {
			return
		}
		if err != nil || got.Format != message.GetFormat() || got.Origin != message.GetOrigin() || got.Number != message.GetNumber() || got.OpensSession != (message.GetOpenSession() != nil) {
			t.Fatalf("read %+v, %v; the library %v", got, err, message)
		}
	})
}
