package turn_test

import (
	"runtime"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func TestImportStoresAtOnceOnlyIfAllRecordsPass(t *testing.T) {
	s := newSums(t, turn.Partition{Settings: settings.Settings{State: (&wrapperspb.BytesValue{}).ProtoReflect().Type()}})
	state, tick := &protocol.Payload{Json: []byte(`"YQ=="`)}, &protocol.Payload{Type: "google.protobuf.Int64Value", Json: []byte(`"2"`)}
	plain := func(key string) *protocol.KeyRecord { return &protocol.KeyRecord{Key: key, State: state} }
	reminding := func(key string) *protocol.KeyRecord {
		return &protocol.KeyRecord{Key: key, Reminders: []*protocol.ReminderRecord{{DueMs: 1 << 50, Message: tick}}}
	}
	large := func(key string) *protocol.KeyRecord {
		encoded, _ := proto.Marshal(wrapperspb.Bytes(make([]byte, turn.MaxImportedAtOnce/2)))
		return &protocol.KeyRecord{Key: key, State: &protocol.Payload{Binary: encoded}}
	}
	for _, c := range []struct {
		name            string
		records         []*protocol.KeyRecord
		done, skipped   int
		stored          bool
		keys, reminders int // afterwards
	}{
		{"the last is wrong", []*protocol.KeyRecord{plain("a"), reminding("b"), {Key: "c", State: tick}}, 2, 0, false, 0, 0},
		{"too large for an entry", []*protocol.KeyRecord{large("a"), large("b")}, 2, 0, false, 0, 0},
		{"all are right", []*protocol.KeyRecord{plain("a"), reminding("b"), reminding("c"), plain("d")}, 4, 0, true, 2, 2},
		{"two exist", []*protocol.KeyRecord{plain("b"), plain("e"), reminding("a")}, 3, 2, true, 3, 2},
	} {
		got := serve[*protocol.ImportedKeys](s, &protocol.ImportKeys{Records: c.records, Existing: protocol.ImportKeys_EXISTING_SKIP, Check: true, ThenStore: true})
		tx := s.State.Tx()
		if int(got.Done) != c.done || len(got.Skipped) != c.skipped || got.Stored != c.stored || keystates.Table.Len(tx) != c.keys || reminders.Table.Len(tx) != c.reminders {
			t.Errorf("%s: %v, and there are %d keys and %d reminders", c.name, got, keystates.Table.Len(tx), reminders.Table.Len(tx))
		}
	}
	if got := string(keystates.Get(s.State.Tx(), "e")); got != "\x0a\x01a" {
		t.Errorf("the state is %q", got)
	}
}

func TestImportMeasuresBeforeItDecodes(t *testing.T) {
	list := &structpb.ListValue{}
	s := newSums(t, turn.Partition{Settings: settings.Settings{State: list.ProtoReflect().Type()}})
	lists := func(n int) *protocol.Payload {
		return &protocol.Payload{Type: "google.protobuf.ListValue", Json: []byte("[" + strings.Repeat("[],", n) + "[]]")}
	}
	store := func(record *protocol.KeyRecord) *protocol.ImportedKeys {
		return serve[*protocol.ImportedKeys](s, &protocol.ImportKeys{Records: []*protocol.KeyRecord{record}})
	}
	part := &protocol.NamedValue{Name: "a", Value: lists(200_000)}
	for name, record := range map[string]*protocol.KeyRecord{
		"JSON":     {Key: "a", State: lists(600_000)},
		"binary":   {Key: "a", State: &protocol.Payload{Binary: []byte(strings.Repeat("\x0a\x00", 1_000_000))}},
		"reminder": {Key: "a", Reminders: []*protocol.ReminderRecord{{Message: lists(600_000)}}},
		"items":    {Key: "a", Collections: []*protocol.CollectionView{{Name: "c", Type: part.Value.Type, Items: []*protocol.NamedValue{part, part, part}}}},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := store(record)
		runtime.ReadMemStats(&after)
		if allocated := (after.TotalAlloc - before.TotalAlloc) >> 20; partition.Code(got.Code) != partition.CodeTooLarge || allocated > 24 {
			t.Errorf("%s: got %v after %d MiB were allocated", name, got, allocated)
		}
	}
	if got := store(&protocol.KeyRecord{Key: "a", State: lists(1000)}); got.Done != 1 {
		t.Errorf("a state of the usual size: %v", got)
	}
}
