//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// follower has what a watch of a kind like tally has yielded.
type follower struct {
	sums   []int64
	cursor ringactor.Cursor
	err    error
}

// watch continues on a node. An empty key means all keys.
func (f *follower) watch(on *testkit.Node, kind ringactor.Kind, key string) *follower {
	f.err = nil
	on.Go("follower", func(ctx context.Context, n *node.Node) error {
		events := ringactor.Watch(ctx, n, kind, key, ringactor.Since(f.cursor))
		if key == "" {
			events = ringactor.WatchKind(ctx, n, kind, ringactor.Since(f.cursor))
		}
		for e, err := range events {
			if f.err = err; err == nil {
				f.sums, f.cursor = append(f.sums, e.Message.(*wrapperspb.Int64Value).GetValue()), e.Cursor()
			}
		}
		return nil
	})
	return f
}

func (f *follower) require(w *testkit.World, what string, err error, sums ...int64) {
	w.Require(what, errors.Is(f.err, err) && slices.Equal(f.sums, sums), "got %v and %v, want %v and %v", f.sums, f.err, sums, err)
}

func TestScenarioWatchEndsOnANodeThatIsCutOff(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			play(t, testkit.Scenario{Kinds: []ringactor.Kind{tally}}, func(w *testkit.World) {
				formed(w)
				w.Await("the kind is placed", 30*time.Second, placed(tally, w.Nodes()...))
				cut := leaderOf(w, tally.Name, 0)
				if role == "follower" {
					cut = w.NodesWithout(cut)[0]
				}
				other := w.NodesWithout(cut)[0]
				ofKey, ofKind := new(follower).watch(cut, tally, "a"), new(follower).watch(cut, tally, "")
				addTo(w, other, tally, "a", 1, 1)
				w.RunFor(3 * time.Second)

				w.Net().Isolate(cut.ID())
				w.RunFor(10 * time.Second)
				ofKey.require(w, "a watch outlasts a short outage", nil, 1)
				w.RunFor(5 * time.Second)
				ofKey.require(w, "the watch of a key ends", ringactor.ErrUnavailable, 1)
				ofKind.require(w, "the watch of a kind ends", ringactor.ErrUnavailable, 1)

				ofKey.watch(other, tally, "a")
				ofKind.watch(cut, tally, "")
				w.RunFor(15 * time.Second)
				ofKind.require(w, "a new watch ends, too", ringactor.ErrUnavailable, 1)
				addTo(w, other, tally, "a", 1, 2)
				w.RunFor(3 * time.Second)
				ofKey.require(w, "a watch resumes on another node", nil, 1, 2)

				w.Net().ClearFaults()
				awaitSum(w, cut, tally, "a", 2)
				ofKind.watch(cut, tally, "")
				w.RunFor(time.Minute)
				ofKind.require(w, "a watch resumes when its node is back", nil, 1, 2)
			})
		})
	}
}

func TestScenarioWatchEndsOnANodeThatStartsCutOff(t *testing.T) {
	play(t, testkit.Scenario{Kinds: []ringactor.Kind{tally}}, func(w *testkit.World) {
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(tally, w.Nodes()...))
		cut := w.Node(3)
		w.Net().Isolate(cut.ID())
		cut.Restart()
		f := new(follower).watch(cut, tally, "a")
		w.RunFor(40 * time.Second)
		f.require(w, "the watch ends", ringactor.ErrUnavailable)
		w.Net().ClearFaults()
	})
}

func TestScenarioWatchOutlastsRestartsAndSplits(t *testing.T) {
	defaults := func(_ int, cfg *node.Config) { cfg.Raft.Profile = "" }
	play(t, testkit.Scenario{Kinds: []ringactor.Kind{tally}, Configure: defaults}, func(w *testkit.World) {
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(tally, w.Nodes()...))
		from := w.NodesWithout(leaderOf(w, tally.Name, 0))[0]
		ofKey, ofKind := new(follower).watch(from, tally, "a"), new(follower).watch(from, tally, "")
		addTo(w, from, tally, "a", 1, 1)
		split := &metadata.SetKindSplits{Name: tally.Name, Id: w.View().Table().Kind(tally.Name).GetId(), MinPartitions: new(uint32(4))}
		proposeThrough(w, from, split)
		w.RunFor(time.Minute)
		w.Require("the kind has split", w.View().Table().KindPartition(tally.Name, 3) != nil, "it has no fourth partition")
		for _, n := range w.NodesWithout(from) {
			n.Leave(20 * time.Second)
			w.RunFor(25 * time.Second)
			n.Restart()
			w.RunFor(time.Minute) // it leads again
			n.Crash(testkit.LoseUnsynced)
			w.RunFor(25 * time.Second)
			n.Restart()
			w.RunFor(20 * time.Second)
		}
		from.Pause(20 * time.Second)
		w.RunFor(40 * time.Second)
		addTo(w, from, tally, "a", 1, 2)
		w.RunFor(3 * time.Second)
		ofKey.require(w, "the watch of a key goes on", nil, 1, 2)
		ofKind.require(w, "the watch of a kind goes on", nil, 1, 2)
	})
}

func TestScenarioStreamOfAQuietKeyResumes(t *testing.T) {
	kind := tally.With(ringactor.EventRetention(10*time.Second, 0), ringactor.ExposeEvent[*wrapperspb.Int64Value]())
	ids := regexp.MustCompile(`(?m)^id: (.*)$`)
	play(t, testkit.Scenario{Kinds: []ringactor.Kind{kind}, Bubble: true}, func(w *testkit.World) {
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		// stream returns what a browser receives while meanwhile runs.
		stream := func(on *testkit.Node, lastID string, meanwhile func()) (got *httptest.ResponseRecorder) {
			var disconnect context.CancelFunc
			on.Go("browser", func(ctx context.Context, n *node.Node) error {
				ctx, disconnect = context.WithCancel(ctx)
				r, answer := httptest.NewRequestWithContext(ctx, http.MethodGet, "/v1/kinds/tally/keys/quiet/events", nil), httptest.NewRecorder()
				r.Header.Set("Last-Event-ID", lastID)
				ringactor.Handler(n, kind).ServeHTTP(answer, r)
				got = answer
				return nil
			})
			meanwhile()
			disconnect()
			w.Await("the stream ends", time.Minute, func(testkit.View) error {
				if got == nil {
					return errors.New("it is open")
				}
				return nil
			})
			return got
		}
		addTo(w, w.Node(1), kind, "quiet", 1, 1)
		first := stream(w.Node(1), "", func() {
			for i := range int64(27) {
				w.RunFor(time.Second)
				addTo(w, w.Node(2), kind, "busy", 1, i+1)
			}
		}).Body.String()
		seen := ids.FindAllStringSubmatch(first, -1)
		w.Require("the stream has an id", len(seen) > 0, "%q", first)
		second := stream(w.Node(3), seen[len(seen)-1][1], func() {
			addTo(w, w.Node(2), kind, "quiet", 1, 2)
			w.RunFor(3 * time.Second)
		})
		got := fmt.Sprint(second.Code, " ", second.Body)
		w.Require("the stream resumes with the next event", second.Code == http.StatusOK &&
			strings.Count(got, `"sequence"`) == 1 && strings.Contains(got, `"message":"2"`), "%s", got)
	})
}

func TestScenarioCursorOutlastsTheEventsOfOtherKeys(t *testing.T) {
	kind := tally.With(ringactor.EventRetention(10*time.Second, 0))
	play(t, testkit.Scenario{Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		n := w.Node(1)
		addTo(w, n, kind, "warm", 1, 1)
		cursor, err := ringactor.CurrentCursor(t.Context(), n, kind)
		w.Require("the kind has a cursor", err == nil, "%v", err)
		busy, quiet := []string{"a", "b", "c", "d"}, []string{"e", "f", "g", "h"}
		for _, key := range busy {
			addTo(w, n, kind, key, 1, 1)
		}
		w.RunFor(25 * time.Second)
		proposeThrough(w, n, &metadata.SetKindSplits{Name: kind.Name, Id: w.View().Table().Kind(kind.Name).GetId(), MinPartitions: new(uint32(2))})
		w.RunFor(20 * time.Second)
		for _, key := range quiet {
			addTo(w, n, kind, key, 7, 7)
			f := (&follower{cursor: cursor}).watch(n, kind, key)
			w.RunFor(time.Second)
			f.require(w, "a watcher that has missed nothing resumes", nil, 7)
		}
		for _, key := range append(busy, "") {
			f := (&follower{cursor: cursor}).watch(n, kind, key)
			w.RunFor(time.Second)
			f.require(w, "a watcher that has missed an event is told", ringactor.ErrCursorLost)
		}
	})
}
