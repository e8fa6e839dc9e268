//go:build long

package scenarios_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit/internal/memory"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

// textKind appends each text to the state of its key, and answers with that.
func textKind(name string, partitions uint32) ringactor.Kind {
	return ringactor.Durable(name, func(_ *ringactor.Turn, state *wrapperspb.StringValue, m proto.Message) (proto.Message, error) {
		state.Value += m.(*wrapperspb.StringValue).GetValue()
		return state, nil
	}, ringactor.Partitions(partitions))
}

// logStarts describes where the logs of a kind begin. A wipe drops a replica's log before it rewrites the state file.
func (w *pointsWorld) logStarts(kind string) (all []string) {
	for _, n := range w.Nodes() {
		for _, group := range n.Disk().Groups() {
			if strings.HasPrefix(group, kind+".") {
				all = append(all, fmt.Sprint(n.ID(), " ", group, " ", n.Disk().State(group).FirstIndex))
			}
		}
	}
	return all
}

// placesOf lists the logs that contain a text, and the objects of the newest point that contain it anywhere.
func (w *pointsWorld) placesOf(text string) (places []string) {
	for _, n := range w.Nodes() {
		for _, group := range n.Disk().Groups() {
			log := n.Disk().State(group)
			for index := log.FirstIndex; index <= log.LastIndex; index++ {
				if bytes.Contains(n.Disk().Entry(group, index).GetData(), []byte(text)) {
					places = append(places, group)
				}
			}
		}
	}
	point, err := points.Open(context.Background(), w.first, w.first.newest())
	if err = errors.Join(err, memory.ReadPoint(w.first, w.first.newest(), nil)); err != nil {
		w.Fail("points: the newest can be restored", "%v", err)
		return nil
	}
	for _, chain := range point.Chains {
		for _, e := range slices.Concat(chain.Snapshot.Extents, chain.Log) {
			object, _ := packing.Keys(nil).Reader(bytes.NewReader(w.first.Bucket[point.Point.Series+"/data/"+e.Object])) // ReadPoint has read it
			if plain, _ := io.ReadAll(object); bytes.Contains(plain, []byte(text)) {
				places = append(places, "object")
			}
		}
	}
	slices.Sort(places)
	return slices.Compact(places)
}

// The erased key is the last of three in a transaction, so its data is also in a kind that it has no messages from.
func TestAWipeCostsWhatItErases(t *testing.T) {
	const secret, mostUploaded = "12 Secret Street", 100 << 10
	account, basket, user := textKind("account", 1), textKind("basket", 1), textKind("user", 2)
	for _, blobs := range []int{20, 80} {
		t.Run(fmt.Sprint(blobs), func(t *testing.T) {
			withPointsOfKinds(t, []ringactor.Kind{account, basket, noiseKind(), user}, func(w *pointsWorld) {
				transact := func(id string) error {
					on := func(k ringactor.Kind, text string) ringactor.Step {
						return ringactor.On[*wrapperspb.StringValue](k, "ann", wrapperspb.String(text))
					}
					return ringactor.TransactWithID(context.Background(), w.Node(1), id, on(account, "a"), on(basket, "b"), on(user, secret))
				}
				w.usual.EncryptTo = nil
				w.fill(blobs)
				w.RunFor(2 * time.Minute) // leaders move after the restarts
				for i := range blobs / 10 {
					w.tell(fmt.Sprint(i), wrapperspb.Int64(blobBytes))
				}
				err := errors.Join(transact(""), transact("once"))
				w.RunFor(2 * pointsEvery)
				w.Require("wipes: the search finds the data", err == nil && len(w.placesOf(secret)) == 4, "it is in %q: %v", w.placesOf(secret), err)

				uploaded, noise, users := w.first.data, w.logStarts("noise"), w.logStarts("user")
				stage.Until(w.World, "the key is erased", time.Minute, func() error { return ringactor.Erase(context.Background(), w.Node(1), user, "ann") })
				w.RunFor(wipeWithin)
				wipeWorld{w.World}.hasEnded(1)
				uploaded = w.first.data - uploaded
				t.Logf("beside %d bytes of another kind, the wipe has uploaded %d", blobs*blobBytes, uploaded)
				spared := slices.DeleteFunc(w.logStarts("user"), func(log string) bool { return !slices.Contains(users, log) })
				w.Require("wipes: other kinds aren't uploaded", uploaded < mostUploaded, "%d bytes, want less than %d", uploaded, mostUploaded)
				w.Require("wipes: other partitions aren't rewritten", slices.Equal(noise, w.logStarts("noise")) && len(spared) == len(users)/2, "%q, and %q", w.logStarts("noise"), spared)
				w.Require("wipes: the data is gone", len(w.placesOf(secret)) == 0, "it is in %q", w.placesOf(secret))
				err = transact("once")
				w.Require("erasing: a repeated request is told that it took effect", ringactor.RefusalReason(err) == ringactor.ReasonErased, "%v", err)
				w.RunFor(pointsKeep + checkedWithin) // the points from before the wipe expire
				w.reports()
				w.Require("wipes: the data is gone", len(w.placesOf(secret)) == 0, "it is in %q", w.placesOf(secret))
			})
		})
	}
}
