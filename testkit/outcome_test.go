package testkit_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func TestResultOfTheWrongTypeFailsTheSeed(t *testing.T) {
	if _, err := partition.Reply[*partition.Topics](&partition.TopicCreated{}, nil); testkit.OutcomeOf(err) != testkit.WrongType {
		t.Errorf("%v has the outcome %v", err, testkit.OutcomeOf(err))
	}
	err := testkit.Find(testkit.Scenario{For: 5 * time.Second, Setup: func(w *testkit.World) {
		w.Drive(1, 10, func(c *testkit.Client, n *testkit.Node, done func(testkit.Outcome)) {
			c.Do(n, actors.RaftName(actors.GroupMeta), consensus.NewQuery(&metadata.GetDigest{}), nil, func(answer any, err error) (any, testkit.Outcome) {
				_, err = consensus.Reply[*metadata.ConfigEntry](answer, err)
				return nil, testkit.OutcomeOf(err)
			}, done)
		})
	}}, 1)
	if err == nil || !strings.Contains(err.Error(), "answers have the right type") {
		t.Errorf("got %v", err)
	}
}
