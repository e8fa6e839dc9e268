package ringactor_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// limited returns a kind whose keys start an activity for each request but an empty one.
func limited(name string, ran *int, options ...ringactor.ActivityOption) ringactor.Kind {
	return ringactor.Durable(name, func(t *ringactor.Turn, _ *text, message proto.Message) (proto.Message, error) {
		if m, _ := message.(*text); m.GetValue() != "" {
			t.Run(m)
		}
		return nil, nil
	}, ringactor.Activity(func(context.Context, string, *text) (*text, error) {
		*ran++
		return say(""), nil
	}, options...))
}

func TestKindsShareARateByTheClockOfAHarness(t *testing.T) {
	ran, under := 0, ringactor.Under(ringactor.Limit("mail", ringactor.Running(1), ringactor.Rate(3, time.Minute)))
	kinds := []ringactor.Kind{limited("left", &ran, under), limited("right", &ran, under)}
	h := ringactor.NewHarness(t, kinds...)
	for i := range 8 {
		if _, err := ringactor.Request[proto.Message](t.Context(), h, kinds[i%2], "k", say("go")); err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct {
		by   time.Duration
		want int
	}{{0, 3}, {time.Minute - time.Millisecond, 3}, {time.Millisecond, 6}, {time.Minute, 8}} {
		if h.Advance(step.by); ran != step.want {
			t.Errorf("%d have run at %v, want %d", ran, h.Now(), step.want)
		}
	}
}

func TestInvalidLimitsAreRefused(t *testing.T) {
	under := func(name string, options ...ringactor.LimitOption) ringactor.ActivityOption {
		return ringactor.Under(ringactor.Limit(name, options...))
	}
	one := func(options ...ringactor.ActivityOption) []ringactor.Kind {
		return []ringactor.Kind{limited("k", nil, options...)}
	}
	var many []ringactor.Kind
	for i := range 65 {
		many = append(many, limited(fmt.Sprint("k", i), nil, under(fmt.Sprint("l", i), ringactor.Running(1))))
	}
	for want, kinds := range map[string][]ringactor.Kind{
		"limits nothing":        one(under("l")),
		"no attempt at all":     one(under("l", ringactor.Running(5), ringactor.PerTenant(0))),
		"allows -1 running":     one(under("l", ringactor.Running(-1))),
		"want 1 to 65536":       one(under("l", ringactor.PerTenant(65537))),
		"its rate is 5 in 0s":   one(under("l", ringactor.Rate(5, 0))),
		`limit "a b": want a`:   one(under("a b", ringactor.Running(1))),
		`limit "": want a name`: one(ringactor.Under(ringactor.ClusterLimit{})),
		"want only one":         one(under("l", ringactor.Running(1)), under("m", ringactor.Running(1))),
		"declared twice":        append(one(under("l", ringactor.Running(1))), limited("other", nil, under("l", ringactor.Running(2)))),
		"registered twice":      {limited("rivven-limits", nil, under("l", ringactor.Running(1)))},
		"65 limits":             many,
	} {
		cfg := ringactor.Config{NodeID: 1, Kinds: kinds}
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestOnlyANodeWithLimitsAnnouncesTheirKind(t *testing.T) {
	kind := limited("k", nil, ringactor.Under(ringactor.Limit("l", ringactor.Running(1)))).With(ringactor.Replicas(5))
	if tags := ringactor.KindTags([]ringactor.Kind{kind}); tags["kind.rivven-limits"] != "actors:1:5" {
		t.Errorf("with a limit the tags are %v", tags)
	}
	fake := ringactor.Activity(func(context.Context, string, *text) (*text, error) { return say(""), nil })
	if tags := ringactor.KindTags([]ringactor.Kind{kind.With(fake)}); len(tags) != 1 {
		t.Errorf("with the activity replaced the tags are %v", tags)
	}
}
