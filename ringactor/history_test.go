package ringactor

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
)

func TestTheDefaultHistoryYieldsToAChoice(t *testing.T) {
	kind := Durable("k", func(*Turn, *emptypb.Empty, proto.Message) (proto.Message, error) { return nil, nil })
	for want, k := range map[int]Kind{50: kind, 0: kind.With(History(0, 0)), 7: kind.With(History(7, time.Minute))} {
		if got := k.With(DefaultHistory()).settings.History.Turns; got != want {
			t.Errorf("it keeps %d turns, want %d", got, want)
		}
	}
	for _, option := range []KindOption{History(-1, time.Hour), History(501, time.Hour), History(1, 0)} {
		cfg := Config{NodeID: 1, Kinds: []Kind{kind.With(option)}}
		cfg.EnsureDefaults()
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "the history has") {
			t.Errorf("%+v: %v", cfg.Kinds[0].settings.History, err)
		}
	}
}
