package turn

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
	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/items"
)

// sameAfter checks that a leader's head is the state that its replicas will have.
func sameAfter(t interface{ Fatalf(string, ...any) }, b *Batch, want replica.State) {
	got, err := b.After()
	var gotBytes, wantBytes bytes.Buffer
	_, gotErr := got.WriteTo(&gotBytes)
	_, wantErr := want.WriteTo(&wantBytes)
	if err = errors.Join(err, gotErr, wantErr); err != nil || !bytes.Equal(gotBytes.Bytes(), wantBytes.Bytes()) || got.Bytes() != want.Bytes() {
		t.Fatalf("the head differs from the replicas' state after %v: %v", b.Entry, err)
	}
}

func TestHeadIsTheStateOfTheReplicas(t *testing.T) {
	steps := []func(*Turn){
		func(t *Turn) { t.After(time.Second, wrapperspb.Int64(1)) },
		func(t *Turn) { t.Remind("x", time.Minute, wrapperspb.Int64(2)) },
		func(t *Turn) { t.Cancel("x") },
		func(t *Turn) { t.Send("other", "k", wrapperspb.Int64(3)) },
		func(t *Turn) { t.Run(wrapperspb.Int64(4)) },
		func(t *Turn) { t.Publish(wrapperspb.Int64(5)) },
		func(t *Turn) { ItemsOf(t).Put(items.Spec{Name: "c", Type: "t.T"}, t.Key(), nil) },
		(*Turn).CancelReminders, (*Turn).Delete,
		func(*Turn) { panic("oh") },
	}
	rapid.Check(t, func(t *rapid.T) {
		l := NewLocal(time.UnixMilli(1000), []Partition{{
			Settings: settings.Settings{}.WithDefaults(), IDRetention: time.Minute,
			Handler: func(turn *Turn, state []byte, m proto.Message) ([]byte, proto.Message, error) {
				for _, step := range m.(*wrapperspb.BytesValue).GetValue() {
					steps[step](turn)
				}
				return append(slices.Clone(state), 1), m, nil
			},
		}})
		k, number := l.kinds[""], uint64(0)
		for range rapid.IntRange(1, 8).Draw(t, "batches") {
			var batch *Batch
			base := k.state
			l.nowMs += rapid.Int64Range(0, 40_000).Draw(t, "pause")
			l.commit(k, func(b *Batch) {
				batch = b
				for range rapid.IntRange(1, 5).Draw(t, "requests") {
					number++
					turn := rapid.SliceOfN(rapid.ByteRange(0, byte(len(steps)-1)), 0, 3).Draw(t, "steps")
					b.Run(&Request{
						Caller: &k.caller, Number: number, Key: rapid.SampledFrom([]string{"a", "b"}).Draw(t, "key"),
						ID: rapid.SliceOfN(rapid.ByteRange(0, 3), 0, 1).Draw(t, "id"), Message: consensus.Pack(wrapperspb.Bytes(turn)),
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
