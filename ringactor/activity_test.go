package ringactor_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

func idleActivity[In, Out any](name string, options ...ringactor.ActivityOption) ringactor.KindOption {
	return ringactor.DefineActivity[In, Out](name).Implement(func(context.Context, string, In) (out Out, _ error) { return out, nil }, options...)
}

func TestActivitiesWhoseNamesClashAreRefused(t *testing.T) {
	k := ringactor.Define[int]("mailer", idleActivity[string, string]("Send"))
	ringactor.Handle(k, "Result", func(*ringactor.Turn, *int, int) (int, error) { return 0, nil })
	for want, option := range map[string]ringactor.KindOption{
		"go.Send, one from string to string and one from int to string":  idleActivity[int, string]("Send"),
		"go.Send, one from string to string and one from string to bool": idleActivity[string, bool]("Send"),
		"the kind's message Result":                                      idleActivity[int, int]("mailer"),
	} {
		cfg := ringactor.Config{NodeID: 1, Kinds: []ringactor.Kind{k.With(option)}}
		cfg.EnsureDefaults()
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	ringactor.NewHarness(t, k.Kind, ringactor.Define[int]("Send", idleActivity[int, int]("Send")).Kind) // each kind has its own names
}

func TestAFakeWithItsOwnDefinitionReplacesAnActivityAndItsLimit(t *testing.T) {
	under := ringactor.Under(ringactor.Limit("mail", ringactor.Running(1)))
	kind := ringactor.Define[int]("mailer", idleActivity[string, string]("Send", under)).With(idleActivity[string, string]("Send"))
	ringactor.NewHarness(t, kind)
	if tags := ringactor.KindTags([]ringactor.Kind{kind}); len(tags) != 1 {
		t.Errorf("the tags are %v", tags)
	}
}

// startAs starts an activity with an input of another type than its function takes.
func startAs[In any](t *testing.T, in In) (*ringactor.Harness, error) {
	type mail struct{ To, Subject string }
	k, send := ringactor.Define[int]("mailer", idleActivity[mail, int]("Send")), ringactor.DefineActivity[In, int]("Send")
	ringactor.OnResult(k, send, func(*ringactor.Turn, *int, int, *ringactor.Failure) error { return nil })
	begin := ringactor.Handle(k, "Begin", func(t *ringactor.Turn, _ *int, _ int) (int, error) {
		send.Run(t, in, ringactor.Named("send"))
		return 0, nil
	})
	h := ringactor.NewHarness(t, k.Kind)
	_, err := begin.Request(t.Context(), h, "k", 0)
	return h, err
}

func TestAnActivityDoesNotGetTheInputOfAnother(t *testing.T) {
	type parcel struct{ To, Weight string }
	if _, err := startAs(t, &parcel{"ann", "1kg"}); !errors.Is(err, ringactor.ErrInvalid) || !strings.Contains(err.Error(), "parcel") {
		t.Errorf("an unrelated type: %v", err)
	}
	type earlierMail struct{ To string }
	if h, err := startAs(t, earlierMail{"ann"}); err != nil || len(h.Stuck()) != 0 {
		t.Errorf("a type with fewer fields: %v, %q", err, h.Stuck())
	}
}
