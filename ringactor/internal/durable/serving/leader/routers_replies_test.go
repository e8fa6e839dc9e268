package leader

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func TestANoticeBringsSmallAnswersOnceTheyAreCommitted(t *testing.T) {
	for name, c := range map[string]struct {
		bytes  int
		brings bool
	}{
		"small": {10, true},
		"large": {lateReplyBytes, false},
	} {
		token, answer := "", wrapperspb.Bytes(make([]byte, c.bytes))
		s := newSolo(t, with(func(t *turn.Turn) (proto.Message, error) {
			if token == "" {
				token = t.Defer()
			} else {
				t.Reply(token, answer)
			}
			return one, nil
		}))
		s.run(s.request("a", "", special))
		s.stalled = true
		s.send(s.request("a", "", special))
		s.RunFor(100 * ms)
		if s.notice != nil {
			t.Errorf("%s: before the commit, the router gets %v", name, s.notice)
		}
		s.commit()
		s.RunFor(100 * ms)
		want := &protocol.Replies{Group: testGroup.Name(), Replied: []string{token}}
		if c.brings {
			want.Late = []*protocol.Reply{{Message: consensus.Pack(answer)}}
		}
		if !proto.Equal(s.notice, want) {
			t.Errorf("%s: the notice is %v, want %v", name, s.notice, want)
		}
	}
}
