package leader

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
)

func TestLoadIsNoDistance(t *testing.T) {
	var d distance
	var now time.Duration
	for _, c := range []struct {
		name                       string
		during, took, worked, want time.Duration
	}{
		{"the first commit", time.Second, ms, 0, ms},
		{"a slow handler", time.Minute, 41 * ms, 40 * ms, ms},
		{"a few slow commits", distancePeriod / 2, time.Second, 0, ms},
		{"replicas have moved away", 3 * distancePeriod, 64 * ms, 0, 64 * ms},
		{"a slow handler far away", time.Minute, 90 * ms, 80 * ms, 64 * ms},
		{"one quick commit", time.Second, 2 * ms, 0, 2 * ms},
	} {
		for end := now + c.during; now < end; now += time.Second {
			d.note(now, c.took, c.worked)
		}
		if d.least != c.want {
			t.Errorf("%s: the distance is %v, want %v", c.name, d.least, c.want)
		}
	}
}

func TestDistantEntriesAreSpaced(t *testing.T) {
	for _, c := range []struct {
		name                     string
		away                     time.Duration
		entries, inFlight, bytes int
		want                     time.Duration
	}{
		{"loopback", ms, 1, 2, 0, untilApplied},
		{"zones", 6 * ms, 1, 2, 0, 3 * ms},
		{"a crowd between zones", 6 * ms, 1, gatherCrowd, 0, untilApplied},
		{"regions", 70 * ms, maxDepth - 1, 1000, 0, 5 * ms},
		{"too many entries", time.Second, maxDepth, 1000, 0, untilApplied},
		{"too many bytes", 70 * ms, pipelineDepth, 1000, windowBytes, untilApplied},
	} {
		g := gathering{distance: distance{least: c.away}, bytes: c.bytes}
		g.proposed(time.Minute)
		if got := g.left(time.Minute, 1, c.entries, c.inFlight); got != c.want {
			t.Errorf("%s: wait for %v, want %v", c.name, got, c.want)
		}
	}
}

// The answer still waits for the commit of all its turns.
func TestADistantReceiverContinuesADelivery(t *testing.T) {
	for away, want := range map[time.Duration]uint64{0: 10, 64 * ms: 100} {
		var s *solo
		var sent, got []string
		s = newSolo(t, options{Handler: func(turn *turn.Turn, state []byte, _ proto.Message) ([]byte, proto.Message, error) {
			s.worked += ms
			got = append(got, turn.Key())
			return state, nil, nil
		}})
		s.actor.pipeline.gathering.distance.least, s.stalled = away, true
		m := &messages.Deliver{Kind: "other", Epoch: &epochs.Epoch{Id: 1}}
		for i := range 100 {
			sent = append(sent, strconv.Itoa(i))
			m.Messages = append(m.Messages, &messages.Pending{
				Number: uint64(i + 1), Place: messages.Outbox, Key: "from", OtherKey: sent[i], Message: consensus.Pack(wrapperspb.Int64(1)),
			})
		}
		s.send(s.request("", "", m))
		s.RunFor(100 * ms)
		if len(s.replies) > 0 {
			t.Errorf("%v away: answered before the commit", away)
		}
		s.commit()
		s.RunFor(100 * ms)
		var answer messages.Delivered
		err := s.replies[s.number].GetMessage().UnmarshalTo(&answer)
		if answer.GetNumber() != want || !slices.Equal(got, sent[:want]) {
			t.Errorf("%v away: %d messages are confirmed after the turns %v, want %d: %v", away, answer.GetNumber(), got, want, err)
		}
	}
}
