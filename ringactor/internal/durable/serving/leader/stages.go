package leader

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// stagePause is the backoff after a poll that has found another partition's unique index at an earlier stage.
var stagePause = backoff.Policy{Min: 20 * time.Millisecond, Max: time.Second}

// stages is the part of the server that polls the kind's partitions when a unique index can't enter its next stage
// until all of them have reached the current one.
type stages struct {
	*shared

	poll    *stagePoll            // nil unless the partitions are being asked
	reached []*unique.Declaration // the result of the last poll
	pause   time.Duration
	pollAt  time.Duration // the earliest time of the next poll
}

// stagePoll asks one partition after the other how far it has got with the unique indexes.
type stagePoll struct {
	kind    keymap.Kind
	left    []uint32              // the partitions that have not answered
	reached []*unique.Declaration // the indexes whose stage all partitions so far have reached
}

func (s *stages) allHaveReached(d *unique.Declaration) bool {
	return slices.ContainsFunc(s.reached, func(other *unique.Declaration) bool { return proto.Equal(d, other) })
}

// tend starts to poll the other partitions if a unique index waits for them. It looks only at committed stages.
func (s *stages) tend(ctx actor.Context) {
	if s.poll != nil || s.p.Settings.StandIn || !s.isOpen() {
		return
	}
	waiting := unique.Waiting(s.replica.State().Tx())
	if slices.ContainsFunc(waiting, s.allHaveReached) {
		return // the background job has yet to move this index to its next stage
	}
	s.reached = nil
	if len(waiting) == 0 {
		return
	}
	if wait := s.pollAt - s.env.Boot(); wait > 0 {
		s.wakeIn(ctx, wait)
		return
	}
	kind := s.p.Directory().Kind(s.p.Group.Kind)
	s.poll = &stagePoll{kind: kind, left: kind.All(), reached: waiting}
	s.continuePoll(ctx, s.poll)
}

// continuePoll asks the next partition for the stages of its unique indexes, or ends the poll. It misses no child of a
// split, because the parent refuses a request that was routed by the old number of partitions.
func (s *stages) continuePoll(ctx actor.Context, p *stagePoll) {
	switch {
	case s.poll != p: // the term has ended
	case len(p.reached) == 0 || p.kind.ID == 0 || !s.isOpen():
		s.poll, s.pause = nil, stagePause.After(s.pause)
		s.pollAt = s.env.Boot() + s.pause
		s.wakeIn(ctx, s.pause)
	case len(p.left) == 0:
		s.poll, s.reached, s.pause = nil, p.reached, 0
		s.wakeIn(ctx, 0)
	default:
		request := &protocol.ToPartition{Kind: p.kind, Partition: p.left[0], Request: &protocol.ListUniques{}, Timeout: deliveryTimeout}
		s.ask(ctx, actor.NewPID(actors.KindAddressPrefix+s.p.Group.Kind, ""), request, 2*deliveryTimeout, func(res any, _ error) {
			list, _ := res.(*protocol.UniqueList)
			p.left = p.left[1:]
			p.reached = slices.DeleteFunc(p.reached, func(d *unique.Declaration) bool { return !d.IsReachedBy(list) })
			s.continuePoll(ctx, p)
		})
	}
}

func (s *stages) endTerm(actor.Context) { *s = stages{shared: s.shared} }
