package shoptest

import (
	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Rooms is a kind of ordinary actors for [StartWithKind].
var Rooms = ringactor.Actors("room", actor.PropsFromFunc(func(ctx actor.Context) {
	if m, ok := ctx.Message().(*emptypb.Empty); ok {
		ctx.Respond(m)
	}
}), ringactor.Partitions(2), ringactor.Replicas(1))

// Enter starts the actors of some keys of [Rooms].
func (s *Shop) Enter(keys ...string) {
	s.t.Helper()
	for _, key := range keys {
		s.Until("the room answers", func() bool {
			_, err := ringactor.Request[*emptypb.Empty](s.t.Context(), s.Node, Rooms, key, &emptypb.Empty{})
			return err == nil
		})
	}
	s.Until("all partitions answer", func() bool {
		stats, err := s.Admin.Actors(Rooms.Name).Stats(s.t.Context())
		return err == nil && len(stats.Unanswered) == 0
	})
}
