//go:build long

package scenarios_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// scripted is a kind whose messages are a word and a number. Its reminders add 1.
var scripted = ringactor.Durable("scripted", func(t *ringactor.Turn, v *wrapperspb.Int64Value, m proto.Message) (proto.Message, error) {
	word, number, _ := strings.Cut(m.(*wrapperspb.StringValue).GetValue(), " ")
	n, _ := strconv.ParseInt(number, 10, 64)
	switch word {
	case "set":
		v.Value = n
	case "add":
		if v.Value += n; v.Value < 0 {
			return nil, ringactor.Refuse("overdraft", "too little")
		}
	case "time":
		return wrapperspb.Int64(t.Time().UnixMilli()), nil
	case "after":
		t.After(time.Duration(n)*time.Second, wrapperspb.String("add 1"))
	case "at":
		t.At(time.UnixMilli(n), wrapperspb.String("add 1"))
	case "cancel":
		t.CancelReminders()
	case "soon":
		t.After(time.Second, wrapperspb.String(number))
	case "large-reminders":
		for range 4 {
			t.After(time.Hour, wrapperspb.String(strings.Repeat("x", 800<<10)))
		}
	case "large-answer":
		v.Value++
		return wrapperspb.Bytes(make([]byte, n)), nil
	}
	return v, nil
}, ringactor.Partitions(1))

// turns drives the kind scripted.
type turns struct {
	*testkit.World
	leader *testkit.Node // at the start
	from   *testkit.Node // another one
}

func playTurns(t *testing.T, script func(turns)) {
	t.Helper()
	play(t, testkit.Scenario{Kinds: []ringactor.Kind{scripted}}, func(w *testkit.World) {
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(scripted, w.Nodes()...))
		leader := leaderOf(w, scripted.Name, 0)
		s := turns{World: w, leader: leader, from: w.NodesWithout(leader)[0]}
		s.expect("a", "set 1", 1)
		script(s)
	})
}

// pipeline sends messages from one actor without waiting for their answers.
func (s turns) pipeline(key string, messages ...string) []*reply {
	replies := make([]*reply, len(messages))
	for i := range replies {
		replies[i] = &reply{}
	}
	_, err := s.from.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, started := ctx.Message().(*actor.Started); !started {
			return
		}
		for i, m := range messages {
			actors.Ask(ctx, scripted.PID(key), wrapperspb.String(m), time.Minute, func(res any, err error) {
				if large, ok := res.(*wrapperspb.BytesValue); ok {
					res = wrapperspb.Int64(int64(len(large.GetValue())))
				}
				v, err := partition.Reply[*wrapperspb.Int64Value](res, err)
				*replies[i] = reply{done: true, sum: v.GetValue(), err: err}
			})
		}
	}), "sender"+s.from.System().ProcessRegistry.NextId())
	s.Require("the sender starts", err == nil, "%v", err)
	return replies
}

func (s turns) ask(key, message string) int64 {
	r := s.pipeline(key, message)[0]
	answered(s.World, r)
	s.Require("the request succeeds", r.err == nil, "%s: %v", message, r.err)
	return r.sum
}

func (s turns) expect(key, message string, want int64) {
	got := s.ask(key, message)
	s.Require("the value is right", got == want, "%s of %s: got %d, want %d", message, key, got, want)
}

// withFailover commits requests and crashes the leader before their answers arrive.
func (s turns) withFailover(key string, messages ...string) []*reply {
	release := s.Net().Hold(s.leader.ID(), s.from.ID())
	replies := s.pipeline(key, messages...)
	s.RunFor(400 * time.Millisecond)
	s.leader.Crash(testkit.LoseUnsynced)
	answered(s.World, replies...)
	release()
	s.leader.Restart()
	return replies
}

func (s turns) finding(cause client.Cause) string {
	res, err := s.from.Ask(actors.NameNode, &node.GetDiagnosis{}, 20*time.Second)
	d, ok := res.(*client.Diagnosis)
	if s.Require("the node has a status", ok, "%v", err); ok {
		for _, f := range d.Findings {
			if f.Cause == cause {
				return f.Message
			}
		}
	}
	return ""
}

func TestScenarioTurnsKeepTheirOrderInAFailover(t *testing.T) {
	for name, c := range map[string]struct {
		messages []string
		first    int64 // the first answer, 0 for a refusal
		want     int64
	}{
		"same value": {[]string{"set 1", "set 2"}, 1, 2},
		"read":       {[]string{"get", "set 2"}, 1, 2},
		"refusal":    {[]string{"add -5", "add 10"}, 0, 11},
		"cancel":     {[]string{"after 12", "cancel", "after 12"}, 1, 2},
	} {
		t.Run(name, func(t *testing.T) {
			playTurns(t, func(s turns) {
				r := s.withFailover("a", c.messages...)[0]
				s.Require("the answer is the first one", r.sum == c.first && errors.Is(r.err, partition.ErrRefused) == (c.first == 0), "%+v", r)
				s.RunFor(14 * time.Second)
				s.expect("a", "get", c.want)
			})
		})
	}
}

func TestScenarioTurnsWithLargeAnswersInAFailover(t *testing.T) {
	playTurns(t, func(s turns) {
		for _, r := range s.withFailover("a", slices.Repeat([]string{"large-answer 100000"}, 50)...) {
			s.Require("the answer arrives", r.sum == 100_000, "%+v", r)
		}
		s.expect("a", "get", 51)
	})
}

func TestScenarioTurnsOfAReminderAreTooLarge(t *testing.T) {
	playTurns(t, func(s turns) {
		s.ask("b", "soon large-reminders")
		s.ask("a", "after 2")
		s.RunFor(7 * time.Second)
		s.expect("a", "add 1", 3)
		found := s.finding("reminders_failing")
		s.Require("the status names the key", strings.Contains(found, `key "b"`), "got %q", found)
		s.ask("b", "cancel")
		s.RunFor(12 * time.Second)
		s.Require("the finding ends", s.finding("reminders_failing") == "", "it is still there")
	})
}

func TestScenarioTurnsIgnoreTheWrongClockOfTheLeader(t *testing.T) {
	for _, jump := range []time.Duration{24 * time.Hour, -24 * time.Hour} {
		playTurns(t, func(s turns) {
			began := s.ask("a", "time")
			s.ask("later", fmt.Sprint("at ", began+3600_000))
			s.ask("later", fmt.Sprint("at ", int64(math.MaxInt64)))
			s.ask("later", "after 3600")
			s.leader.JumpClock(jump)
			s.expect("a", "set 10", 10)
			s.RunFor(6 * time.Second)
			s.leader.JumpClock(-jump)
			s.ask("a", "after 1")
			s.RunFor(1500 * time.Millisecond)
			s.expect("a", "get", 11)
			s.expect("later", "get", 0)
			passed := s.ask("a", "time") - began
			s.Require("the time is right", passed > 7000 && passed < 20_000, "%d ms have passed", passed)
		})
	}
}

func TestScenarioTurnsWhenAllClocksAreSet(t *testing.T) {
	playTurns(t, func(s turns) {
		jump := func(d time.Duration) {
			for _, n := range s.Nodes() {
				n.JumpClock(d)
			}
		}
		began := s.ask("a", "time")
		s.ask("later", "after 3600")
		s.ask("noon", fmt.Sprint("at ", began+3600_000))
		jump(24 * time.Hour)
		s.RunFor(6 * time.Second)
		s.expect("noon", "get", 1)
		s.ask("a", "set 10")
		jump(-24 * time.Hour)
		s.withFailover("a", "after 1")
		s.RunFor(2 * time.Second)
		s.expect("a", "get", 11)
		s.expect("later", "get", 0)
		s.Require("the time doesn't go back", s.ask("a", "time") > began+24*3600_000, "it does")
	})
}

// The time during which all nodes were down counts, but not the wrong clock of one of them.
func TestScenarioTurnsAfterAnOutage(t *testing.T) {
	for wrong := 1; wrong <= 3; wrong++ {
		playTurns(t, func(s turns) {
			s.ask("a", "after 600")
			s.ask("later", "after 3600")
			for _, n := range s.Nodes() {
				n.Crash(testkit.LoseUnsynced)
			}
			s.RunFor(11 * time.Minute)
			s.Node(wrong).JumpClock(24 * time.Hour)
			for _, n := range s.Nodes() {
				n.Restart()
			}
			s.RunFor(10 * time.Second)
			s.expect("a", "get", 2)
			s.expect("later", "get", 0)
		})
	}
}
