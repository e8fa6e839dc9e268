//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

var echoes = ringactor.Actors("echo", actor.PropsFromFunc(func(ctx actor.Context) {
	if m, ok := ctx.Message().(*wrapperspb.StringValue); ok {
		ctx.Respond(m)
	}
}), ringactor.Partitions(3))

// withGateways is a cluster that its first nodes form. isWorker says which nodes run the kind, and role which role the
// others have.
func withGateways(initial int, role string, isWorker func(id int) bool) testkit.Scenario {
	return testkit.Scenario{
		Nodes: initial,
		KindsOf: func(id int) []ringactor.Kind {
			if isWorker(id) {
				return []ringactor.Kind{echoes}
			}
			return nil
		},
		Configure: func(id int, cfg *node.Config) {
			cfg.Peers = cfg.Peers[:initial]
			cfg.Raft.Profile = ""
			if !isWorker(id) {
				cfg.Role = role
			}
		},
	}
}

func upTo(last int) func(int) bool { return func(id int) bool { return id <= last } }

func addNodes(w *testkit.World, count int) (added []*testkit.Node) {
	for range count {
		added = append(added, w.AddNode())
		added[len(added)-1].Restart()
	}
	w.RunFor(10 * time.Second)
	return added
}

func requireEcho(w *testkit.World, from *testkit.Node) {
	until(w, "a gateway reaches the actors", 30*time.Second, func() error {
		_, err := ringactor.Request[*wrapperspb.StringValue](context.Background(), from, echoes, "a", wrapperspb.String("x"))
		return err
	})
}

func requireVoters(w *testkit.World, limit time.Duration, want ...*testkit.Node) {
	until(w, "the best candidates vote", limit, func() error {
		voters := replicas(want[0].Status().GetVoters())
		if len(voters) != len(want) || slices.ContainsFunc(want, func(n *testkit.Node) bool { return !voters[n.Replica()] }) {
			return fmt.Errorf("the voters are %v", want[0].Status().GetVoters())
		}
		return nil
	})
}

func findingsOn(n *testkit.Node) ([]client.Finding, error) {
	answer, err := n.Ask(actors.NameNode, &node.GetDiagnosis{}, time.Minute)
	if d, ok := answer.(*client.Diagnosis); ok {
		return d.Findings, nil
	}
	return nil, errors.Join(err, errors.New("no diagnosis"))
}

func requireHealthy(w *testkit.World, n *testkit.Node, limit time.Duration) {
	until(w, "the status is healthy", limit, func() error {
		findings, err := findingsOn(n)
		if len(findings) > 0 {
			return fmt.Errorf("%v", findings)
		}
		return err
	})
}

func stop(w *testkit.World, n *testkit.Node) {
	n.Leave(20 * time.Second)
	w.RunUntil(func() bool { return !n.Up() }, 21*time.Second)
}

func TestScenarioWorkerGetsItsVoteBackFromAGateway(t *testing.T) {
	play(t, withGateways(1, "", upTo(3)), func(w *testkit.World) {
		formed(w)
		workers := append([]*testkit.Node{w.Node(1)}, addNodes(w, 2)...)
		gateways := addNodes(w, 3)
		stop(w, workers[2])
		w.RunFor(70 * time.Second)
		requireVoters(w, 0, workers[0], workers[1], gateways[0])
		workers[2].Restart()
		requireVoters(w, 15*time.Second, workers...)
		for _, n := range gateways {
			stop(w, n)
		}
		workers[0].Crash(testkit.KeepPageCache)
		w.PutEventually(1, workers[1], "k", "1", 10*time.Second)
	})
}

// One of the gateways leads, and so has to hand over before it can give its vote up.
func TestScenarioGatewaysThatJoinFirstGiveTheirVotesUp(t *testing.T) {
	play(t, withGateways(1, "", func(id int) bool { return id == 1 || id > 3 }), func(w *testkit.World) {
		formed(w)
		gateways := addNodes(w, 2)
		requireVoters(w, 0, w.Node(1), gateways[0], gateways[1])
		lead(w, gateways[0])
		workers := addNodes(w, 2)
		requireVoters(w, 15*time.Second, w.Node(1), workers[0], workers[1])
		for _, n := range gateways {
			stop(w, n)
		}
		w.PutEventually(1, w.Node(1), "k", "1", 10*time.Second)
	})
}

// The first of them has formed the cluster, and the other two are marked.
func TestScenarioDedicatedVotersKeepTheirVotes(t *testing.T) {
	play(t, withGateways(1, config.RoleVoter, func(id int) bool { return id > 1 && id < 5 }), func(w *testkit.World) {
		formed(w)
		workers := addNodes(w, 3)
		voters := append([]*testkit.Node{w.Node(1)}, addNodes(w, 2)...)
		requireVoters(w, 15*time.Second, voters...)
		for _, n := range voters[:2] {
			n.Crash(testkit.KeepPageCache)
			w.RunFor(70 * time.Second)
			n.Restart()
			requireVoters(w, 15*time.Second, voters...)
		}
		for _, n := range workers {
			n.Crash(testkit.KeepPageCache)
		}
		voters[2].Crash(testkit.KeepPageCache)
		w.PutEventually(1, voters[0], "k", "1", 10*time.Second)
	})
}

// Each gateway begins with an empty disk. Meanwhile one worker after the other restarts, or stays away for two minutes.
func TestScenarioGatewaysComeAndGo(t *testing.T) {
	for role, count := range map[string]int{config.RoleClient: 100, config.RoleMember: 40} {
		t.Run(role, func(t *testing.T) {
			play(t, withGateways(3, role, upTo(3)), func(w *testkit.World) {
				formed(w)
				workers, gateways, random := slices.Clone(w.Nodes()), addNodes(w, 4), w.Rand("gateways")
				for round := range count {
					worker := workers[round/20%3]
					switch round % 20 {
					case 0, 17:
						stop(w, worker)
					case 15, 18:
						worker.Restart()
					}
					gateway := gateways[round%len(gateways)]
					if random.IntN(2) == 0 {
						stop(w, gateway)
					} else {
						gateway.Crash(testkit.LoseUnsynced)
					}
					w.RunFor(time.Duration(random.IntN(8000)) * time.Millisecond)
					gateway.Wipe()
					gateway.Restart()
					w.RunFor(5 * time.Second)
					requireEcho(w, gateway)
					w.PutEventually(1, gateway, "k", fmt.Sprint(round), 10*time.Second)
				}
				requireVoters(w, 15*time.Second, workers...)
				requireHealthy(w, workers[0], time.Minute)
			})
		})
	}
}

func TestScenarioClientsAreForgottenWithoutAFinding(t *testing.T) {
	play(t, withGateways(1, config.RoleClient, upTo(1)), func(w *testkit.World) {
		worker := formed(w)
		w.RunFor(20 * time.Second)
		before, _ := findingsOn(worker) // a single node has too few replicas
		clients := addNodes(w, 3)
		for _, n := range clients {
			requireEcho(w, n)
			isEmpty := roleOf(n) == consensus.RoleObserver && len(n.Running().Store().Reader.Groups()) == 0
			w.Require("a client stores no replica", isEmpty, "node %d does", n.ID())
		}
		isAlone := len(worker.Status().GetVoters())+len(worker.Status().GetLearners()) == 1
		w.Require("a client never votes", isAlone, "%v", worker.Status())
		w.Require("a client owns no key of the hash ring", worker.Running().HashRing().Len() == 1, "it does")

		stop(w, clients[0])
		clients[1].Crash(testkit.LoseUnsynced)
		clients[2].Pause(time.Minute)
		for range 25 {
			findings, err := findingsOn(worker)
			w.Require("a client that goes is no finding", len(findings) == len(before) && err == nil, "%v, %v", findings, err)
			w.RunFor(2 * time.Second)
		}
		for _, n := range clients {
			w.Require("a client is forgotten", w.View().Table().Node(n.NodeID()) == nil, "node %d isn't", n.ID())
		}
		w.RunFor(15 * time.Second)
		clients[0].Restart() // on its old directory
		for _, n := range []*testkit.Node{clients[0], clients[2]} {
			requireEcho(w, n)
			w.PutEventually(1, n, "k", "1", 10*time.Second)
		}
		w.RunFor(time.Minute)
		for _, n := range []*testkit.Node{clients[0], clients[2]} {
			w.Require("a client that was forgotten joins again", w.View().Table().Node(n.NodeID()).GetClient(), "node %d", n.ID())
		}
	})
}

func TestScenarioClientFormsNoCluster(t *testing.T) {
	play(t, withGateways(1, config.RoleClient, upTo(1)), func(w *testkit.World) {
		w.Node(1).Crash(testkit.LoseUnsynced)
		early := addNodes(w, 1)[0]
		w.Require("a client waits for a cluster", early.Running().ClusterID() == "", "it belongs to one")
		w.Node(1).Restart()
		requireEcho(w, early)
	})
}
