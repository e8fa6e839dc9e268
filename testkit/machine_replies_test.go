package testkit_test

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// applyToJobs answers "claim" with a token that nobody can guess, and counts the jobs that "finish TOKEN" ends.
func applyToJobs(s *store, e consensus.Entry) (proto.Message, error) {
	token, isFinish := strings.CutPrefix(e.Command.(*wrapperspb.StringValue).Value, "finish ")
	if !isFinish {
		token = fmt.Sprint(e.Index * 0x9e3779b97f4a7c15)
		s.values[token] = "claimed"
		return wrapperspb.String(token), nil
	}
	if s.values[token] != "claimed" {
		return nil, errNoSuchKey
	}
	s.values[token] = "finished"
	s.values["count"] += "."
	return wrapperspb.Int64(int64(len(s.values["count"]))), nil
}

func jobsMachine(jobs changedStore) testkit.Machine {
	after := func(prefix string) func(*rand.Rand, proto.Message, proto.Message) proto.Message {
		return func(_ *rand.Rand, request, reply proto.Message) proto.Message {
			if request.(*wrapperspb.StringValue).Value != "claim" {
				return nil
			}
			return wrapperspb.String(prefix + reply.(*wrapperspb.StringValue).Value)
		}
	}
	jobs.query = func(s *store, q proto.Message) (proto.Message, error) {
		return wrapperspb.String(fmt.Sprint(len(s.values) > 0, s.values[q.(*wrapperspb.StringValue).Value])), nil
	}
	return testkit.Machine{
		New:          jobs.newMachine,
		Command:      func(r *rand.Rand) proto.Message { return wrapperspb.String([]string{"claim", "finish 7"}[r.IntN(2)]) },
		Query:        func(*rand.Rand) proto.Message { return wrapperspb.String("7") },
		CommandAfter: after("finish "),
		QueryAfter:   after(""),
	}
}

// forgetting returns a Restore that loses the entries with a key or a value.
func forgetting(lost string) func(*store, io.Reader) error {
	return func(s *store, r io.Reader) error {
		err := s.Restore(r)
		maps.DeleteFunc(s.values, func(key, value string) bool { return key == lost || value == lost })
		return err
	}
}

func TestMachineScenarioFindsBugsThatNeedAToken(t *testing.T) {
	// The check of the rules has one term, so only the cluster's clients can show this bug.
	inLaterTerms := func(s *store, e consensus.Entry) (proto.Message, error) {
		result, err := applyToJobs(s, e)
		if _, isFinish := result.(*wrapperspb.Int64Value); isFinish && e.Term > 1 {
			s.values["unsaved"] += "."
			return wrapperspb.Int64(int64(len(s.values["unsaved"]))), nil
		}
		return result, err
	}
	for name, c := range map[string]struct {
		bug   changedStore
		want  string
		seeds int
	}{
		"in a command":   {changedStore{apply: applyToJobs, restore: forgetting("count")}, "Restore brings back the state", 10},
		"in a query":     {changedStore{apply: applyToJobs, restore: forgetting("finished")}, "Restore brings back the state", 10},
		"in the cluster": {changedStore{apply: inLaterTerms, restore: forgetting("unsaved")}, "answers are those of the log", await.Scale(1, 10)},
	} {
		reports := testkit.Failures(t, testkit.MachineScenario(jobsMachine(c.bug)), c.seeds)
		reports = slices.DeleteFunc(reports, func(r string) bool { return !strings.Contains(r, c.want) })
		if len(reports) < c.seeds {
			t.Errorf("the bug %s is found in %d of %d seeds", name, len(reports), c.seeds)
		}
	}

	blind := jobsMachine(changedStore{apply: applyToJobs, restore: forgetting("count")})
	blind.CommandAfter, blind.QueryAfter = nil, nil
	for name, m := range map[string]testkit.Machine{"without the bug": jobsMachine(changedStore{apply: applyToJobs}), "without tokens": blind} {
		if err := testkit.Find(testkit.MachineScenario(m), await.Scale(1, 10)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestMachineScenarioShowsWhereLongRepliesDiffer(t *testing.T) {
	padding := strings.Repeat("x", 1000)
	list := func(values ...*structpb.Value) proto.Message {
		return &structpb.ListValue{Values: append(slices.Repeat([]*structpb.Value{structpb.NewStringValue("job")}, 100), values...)}
	}
	for want, replyTo := range map[string]func(call int) proto.Message{
		`x1" around byte 1000 of StringValue.value`: func(call int) proto.Message { return wrapperspb.String(fmt.Sprint(padding, call)) },
		"2 instead of 1 in ListValue.values[100].number_value": func(call int) proto.Message {
			return list(structpb.NewNumberValue(float64(call)))
		},
		"instead of nothing in ListValue.values[101]": func(call int) proto.Message {
			return list(slices.Repeat([]*structpb.Value{structpb.NewBoolValue(true)}, call)...)
		},
		`true instead of false in Struct.fields["z"].bool_value`: func(call int) proto.Message {
			return &structpb.Struct{Fields: map[string]*structpb.Value{"a": structpb.NewStringValue(padding), "z": structpb.NewBoolValue(call > 1)}}
		},
	} {
		calls := 0
		bug := changedStore{query: func(*store, proto.Message) (proto.Message, error) {
			calls++
			return replyTo(calls), nil
		}}
		if err := testkit.Find(testkit.MachineScenario(storeMachine(bug.newMachine)), 1); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
