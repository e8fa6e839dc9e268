package turn_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
)

// sameAfter checks that a leader's head is the state that its replicas will have.
func sameAfter(t interface{ Fatalf(string, ...any) }, b *turn.Batch, want replica.State) {
	got, err := b.After()
	var gotBytes, wantBytes bytes.Buffer
	_, gotErr := got.WriteTo(&gotBytes)
	_, wantErr := want.WriteTo(&wantBytes)
	if err = errors.Join(err, gotErr, wantErr); err != nil || !bytes.Equal(gotBytes.Bytes(), wantBytes.Bytes()) || got.Bytes() != want.Bytes() {
		t.Fatalf("the head differs from the replicas' state after %v: %v", b.Entry, err)
	}
}

func TestHeadIsTheStateOfTheReplicas(t *testing.T) {
	steps := []func(*turn.Turn){
		func(t *turn.Turn) { t.After(time.Second, wrapperspb.Int64(1)) },
		func(t *turn.Turn) { t.Remind("x", time.Minute, wrapperspb.Int64(2)) },
		func(t *turn.Turn) { t.Cancel("x") },
		func(t *turn.Turn) { t.Send("other", "k", wrapperspb.Int64(3)) },
		func(t *turn.Turn) { t.Run(wrapperspb.Int64(4)) },
		func(t *turn.Turn) { t.Publish(wrapperspb.Int64(5)) },
		func(t *turn.Turn) { turn.ItemsOf(t).Put(items.Spec{Name: "c", Type: "t.T"}, t.Key(), nil) },
		(*turn.Turn).CancelReminders, (*turn.Turn).Delete,
		func(*turn.Turn) { panic("oh") },
	}
	rapid.Check(t, func(t *rapid.T) {
		l := harness.NewLocal(time.UnixMilli(1000), []turn.Partition{{
			Settings: settings.Settings{}.WithDefaults(), IDRetention: time.Minute,
			Handler: func(tn *turn.Turn, state []byte, m proto.Message) ([]byte, proto.Message, error) {
				for _, step := range m.(*wrapperspb.BytesValue).GetValue() {
					steps[step](tn)
				}
				return append(slices.Clone(state), 1), m, nil
			},
		}})
		k, number := harness.KindOf(l, ""), uint64(0)
		for range rapid.IntRange(1, 8).Draw(t, "batches") {
			var batch *turn.Batch
			base := k.State
			harness.Stall(l, time.Duration(rapid.Int64Range(0, 40_000).Draw(t, "pause"))*time.Millisecond)
			k.Commit(func(b *turn.Batch) {
				batch = b
				for range rapid.IntRange(1, 5).Draw(t, "requests") {
					number++
					tn := rapid.SliceOfN(rapid.ByteRange(0, byte(len(steps)-1)), 0, 3).Draw(t, "steps")
					b.Run(&turn.Request{
						Caller: &k.Caller, Number: number, Key: rapid.SampledFrom([]string{"a", "b"}).Draw(t, "key"),
						ID: rapid.SliceOfN(rapid.ByteRange(0, 3), 0, 1).Draw(t, "id"), Message: consensus.Pack(wrapperspb.Bytes(tn)),
					})
				}
			})
			want, err := base.Apply(0, batch.Entry)
			if err != nil {
				t.Fatal(err)
			}
			sameAfter(t, batch, want)
		}
	})
}
