//go:build long

package main

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// simulated is the fake model in virtual time.
func simulated(ctx context.Context, p prompt) iter.Seq2[chunk, error] {
	return func(yield func(chunk, error) bool) {
		for _, c := range fakeResponse(p) {
			if err := testkit.Sleep(ctx, wordTime); !yield(c, err) || err != nil {
				return
			}
		}
	}
}

// visitor has a session on one node, and goes on when that has restarted.
type visitor struct {
	name    string
	answers []string
}

// Each visitor approves the first mail, and denies the second.
var (
	questions = []string{"Hello", "Mail my boss", "Mail everybody"}
	endings   = []string{"through any node.", "The mail is on its way.", "I have sent nothing."}
)

func (v *visitor) talk(ctx context.Context, n *node.Node) error {
	for len(v.answers) < len(questions) && testkit.Sleep(ctx, 200*time.Millisecond) == nil {
		question := questions[len(v.answers)]
		line, err := ringactor.Request[*Line](ctx, n, sessions, v.name, &Ask{User: v.name, Text: question}, ringactor.WithRequestID(question))
		if err == nil {
			v.answers = append(v.answers, line.Text)
		} else if ringactor.RefusalReason(err) != "" {
			return err
		}
	}
	return nil
}

func (v *visitor) decide(ctx context.Context, n *node.Node) error {
	for len(v.answers) < len(questions) && testkit.Sleep(ctx, 500*time.Millisecond) == nil {
		if view, _ := ringactor.Request[*View](ctx, n, sessions, v.name, &GetView{}); view.GetPhase() == Phase_ASKING {
			asked := view.Lines[len(view.Lines)-2].Text
			_, _ = ringactor.Request[*View](ctx, n, sessions, v.name, &Decide{Step: view.Step, Approve: asked == questions[1]}) // or the next round does
		}
	}
	return nil
}

// TestAgentUnderFaults lets three visitors ask while nodes crash and links fail. Each question gets its
// one answer, with every word once.
func TestAgentUnderFaults(t *testing.T) {
	var visitors []*visitor
	var first []string
	for _, c := range fakeResponse(prompt{Lines: []*Line{{}}}) {
		first = append(first, c.Word)
	}
	testkit.Run(t, testkit.Scenario{
		Kinds: []ringactor.Kind{model(simulated).kind()}, For: 15 * time.Second, Chaos: testkit.Mixed,
		OnReady: func(_ *testkit.World, n *testkit.Node) {
			n.Go("talk", visitors[n.ID()-1].talk)
			n.Go("decide", visitors[n.ID()-1].decide)
		},
		Setup: func(w *testkit.World) {
			visitors = []*visitor{{name: "ann"}, {name: "bob"}, {name: "cat"}}
			w.Eventually("all questions are answered", 3*time.Minute, func(testkit.View) error {
				for _, v := range visitors {
					if !slices.EqualFunc(v.answers, endings, strings.HasSuffix) || !slices.Equal(strings.Split(v.answers[0]+" ", " "), first) {
						return fmt.Errorf("%s has the answers %q", v.name, v.answers)
					}
				}
				return nil
			})
		},
	})
}

func TestTheModelIsNotAskedFasterThanItsLimit(t *testing.T) {
	asked := 0
	h := ringactor.NewHarness(t, model(func(context.Context, prompt) iter.Seq2[chunk, error] {
		asked++
		return func(yield func(chunk, error) bool) { yield(chunk{Done: true}, nil) }
	}).kind())
	for i := range 200 {
		_, _ = ringactor.Request[*Line](t.Context(), h, sessions, fmt.Sprint(i), &Ask{User: fmt.Sprint(i), Text: "Hello"}) // most have to wait
	}
	if h.Advance(time.Minute - time.Second); asked > 60 {
		t.Errorf("the model was asked %d times within a minute", asked)
	}
	if h.Advance(3 * time.Minute); asked != 200 {
		t.Errorf("the model was asked %d times in the end", asked)
	}
}
