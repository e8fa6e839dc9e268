//go:build long

package scenarios_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit/internal/memory"
)

// noiseKind gives a key as many random bytes as a number says. A text names a key to which it sends a message.
func noiseKind() ringactor.Kind {
	return ringactor.Durable("noise", func(t *ringactor.Turn, state *wrapperspb.BytesValue, m proto.Message) (proto.Message, error) {
		switch m := m.(type) {
		case *wrapperspb.StringValue:
			t.Send("noise", m.GetValue(), wrapperspb.Int64(1))
		case *wrapperspb.Int64Value:
			var seed [32]byte
			copy(seed[:], fmt.Sprint(t.Time().UnixNano(), t.Key()))
			state.Value = make([]byte, m.GetValue())
			_, _ = rand.NewChaCha8(seed).Read(state.Value)
		}
		return wrapperspb.Int64(0), nil
	}, ringactor.Partitions(4))
}

func (w *pointsWorld) tell(key string, m proto.Message) {
	r := send(w.World, w.Node(1), noiseKind(), key, m)
	answered(w.World, r)
	w.Require("the key answers", r.err == nil, "%v", r.err)
}

// fill stores some blobs, lets three messages pass between keys, and turns the backups on.
func (w *pointsWorld) fill(blobs int) {
	for i := range blobs {
		w.tell(fmt.Sprint(i), wrapperspb.Int64(blobBytes))
	}
	for i := range 3 {
		w.tell(fmt.Sprint(i), wrapperspb.String(fmt.Sprint("to", i)))
	}
	w.roll(w.usual, 1, 2, 3)
}

// extents returns the number of log extents that the newest point has of the partitions.
func (w *pointsWorld) extents() (n int) {
	r, err := points.Open(context.Background(), w.first, w.first.newest())
	if err != nil {
		w.Fail("points: the newest can be restored", "%v", err)
		return 0
	}
	for _, chain := range r.Chains[1:] {
		n += len(chain.Log)
	}
	return n
}

func TestIdlePartitionsUploadAlmostNothing(t *testing.T) {
	withPoints(t, noiseKind(), func(w *pointsWorld) {
		const idle = "points: idle partitions upload almost nothing"
		w.fill(40)
		w.RunFor(2 * time.Minute) // leaders move after the restarts, and each writes an entry
		bytes, extents := w.first.data, w.extents()
		w.RunFor(100 * pointsEvery)
		w.Require(idle, w.first.data-bytes < 100*2000, "100 idle points have %d bytes, and the first had %d", w.first.data-bytes, bytes)
		w.Require(idle, w.extents() == extents, "%d extents have become %d", extents, w.extents())
		for range 100 {
			w.tell("busy", wrapperspb.Int64(10))
			w.RunFor(pointsEvery)
		}
		w.Require(idle, w.first.data-bytes < 200*2000 && w.extents()-extents < 120, "with one busy key, there are %d bytes and %d extents", w.first.data-bytes, w.extents())
		w.goesOn(w.first, w.key)
	})
}

var hoursOfPoints = flag.Int("scenario.hours", 1, "how much of its day TestADayOfPoints simulates; all 24 hours take minutes")

// TestADayOfPoints has 24 MB that don't compress, and an encrypted point each minute. Of what the app adds to
// the logs it counts only the values, which makes the bound a little stricter.
func TestADayOfPoints(t *testing.T) {
	const blobs = 400
	minutes := 60 * *hoursOfPoints
	for _, c := range []struct {
		name         string
		writes, size int
	}{{"idle", 0, 0}, {"trickle", 16, 100}, {"busy", 16, 4000}} {
		t.Run(c.name, func(t *testing.T) {
			withPoints(t, noiseKind(), func(w *pointsWorld) {
				w.usual.Every, w.usual.Keep = time.Minute, 7*24*time.Hour
				w.fill(blobs)
				for minute, began := 1, w.Now(); minute <= minutes && w.Failure() == nil; minute++ {
					for i := range c.writes {
						w.tell(fmt.Sprint("small", i), wrapperspb.Int64(int64(c.size)))
					}
					w.RunFor(began + time.Duration(minute)*time.Minute - w.Now())
				}
				w.RunFor(time.Minute) // for the daily check
				day, written := *w.first, minutes*c.writes*c.size
				err := memory.ReadPoint(w.first, day.newest(), packing.Keys{w.key})
				bound := 3*blobs*blobBytes + 3*written
				t.Logf("%d points; written %d, uploaded %d of at most %d; manifests %d, the last %d; read %d in %d requests; the restore reads %d times",
					len(day.points()), written, day.data, bound, day.manifests, day.newest().Size, day.read, day.reads, w.first.reads-day.reads)
				w.Require("points: the newest can be restored", err == nil && len(day.points()) >= minutes, "%v", err)
				w.Require("points: the upload is bounded", day.data <= bound, "%d bytes, want at most %d", day.data, bound)
				w.reports()
			})
		})
	}
}
