package testkit

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
)

const (
	healthIsTrue  = "health: healthy is true"
	healthReturns = "health: the cluster becomes healthy"

	healthInterval = 3 * time.Second // between two diagnoses during the faults
	healthWithin   = 2 * time.Minute
)

// problemsOf returns the findings of a diagnosis, without those that a world keeps after its
// faults: wrong clocks or settings, fewer nodes than a replication factor, voters of the metadata that no
// autopilot replaces, what a repair or a restore leaves to an operator, queries that failed minutes ago, consumers whose topics
// the test doesn't create, and the dead letters of a bank that has some.
func (n *Node) problemsOf(answer any, err error) error {
	d, ok := answer.(*client.Diagnosis)
	if !ok {
		return fmt.Errorf("no diagnosis: %w", err)
	}
	manual := n.running != nil && n.running.Config().Raft.TargetVoters == config.AutopilotOff
	findings := slices.DeleteFunc(slices.Clone(d.Findings), func(f client.Finding) bool {
		return f.Cause == client.CauseClockSkew || f.Cause == client.CauseMoveBlocked || f.Cause == client.CauseBackupSkew ||
			f.Cause == client.CauseTransactionsTorn || f.Cause == client.CauseUniqueStale || f.Cause == client.CauseQueriesFailing ||
			f.Cause == client.CauseTopicRetentionOff || f.Cause == client.CauseTopicExpiryWaits && strings.Contains(f.Message, "in the future") ||
			f.Cause == client.CauseDeadLetters && n.world.bank != nil && n.world.bank.HasDeadLetters() ||
			f.Cause == client.CauseQueueDeadRecords || // an app's scenario reports them as leftovers
			f.Cause == client.CauseConsumerStuck && strings.Contains(f.Message, "waits for the topic") ||
			manual && f.Cause == client.CauseUnderReplicated && strings.Contains(f.Message, "1 group, such as the metadata")
	})
	if len(findings) > 0 {
		return fmt.Errorf("%v", findings)
	}
	return nil
}

// watchHealth asks one node after the other during the faults. None may call the cluster healthy
// if a voter of a partition was missing from the question until the answer.
func (ch *checks) watchHealth(round int) {
	w := ch.world
	w.After(healthInterval, func() {
		if w.chaos.faultsOver {
			return
		}
		ch.watchHealth(round + 1)
		n, before := w.nodes[round%len(w.nodes)], ch.missingVoters()
		n.Request(actors.NameNode, &node.GetDiagnosis{}, healthWithin, func(answer any, err error) {
			if n.problemsOf(answer, err) != nil {
				return
			}
			for _, missing := range ch.missingVoters() {
				if slices.Contains(before, missing) {
					w.Fail(healthIsTrue, "node %d calls the cluster healthy, but %s", n.ID(), missing)
				}
			}
		})
	})
}

// missingVoters describes the voters of settled partitions whose processes or disks are gone.
func (ch *checks) missingVoters() []string {
	var out []string
	for p := range ch.world.View().Table().KindPartitions() {
		if p.GetSettledVersion() != p.GetVersion() {
			continue
		}
		for _, r := range p.GetReplicas() {
			voter := fmt.Sprintf("the voter of %s/%d (version %d) on node %d", p.GetKind(), p.GetPartition(), p.GetVersion(), r.GetNodeId())
			if n := ch.world.NodeOf(r.GetReplica()); n == nil {
				out = append(out, voter+" has lost its disk")
			} else if !n.Up() {
				out = append(out, fmt.Sprintf("%s is down after life %d", voter, n.host.Life()))
			}
		}
	}
	return out
}

// checkHealth waits until each node calls the idle cluster healthy. Then each partition must have
// its wanted voters, and answer.
func (ch *checks) checkHealth() {
	w := ch.world
	if slices.ContainsFunc(w.nodes, func(n *Node) bool { return !n.Up() }) {
		return // the scenario keeps a fault
	}
	end := w.Now() + healthWithin
	for _, n := range w.nodes {
		for ; w.Failure() == nil && !w.Stopped(); w.RunFor(time.Second) {
			err := n.problemsOf(n.Ask(actors.NameNode, &node.GetDiagnosis{}, healthWithin))
			if err == nil {
				break
			}
			w.Require(healthReturns, w.Now() < end, "node %d says %v after the cluster became idle: %v", n.ID(), healthWithin, err)
		}
	}
	w.Sometimes("the cluster ends healthy", true)
	table := w.View().Table()
	for p := range table.KindPartitions() {
		// A move is healthy, and may rest for so long that the cluster seems idle.
		w.Await("kinds: the replicas are the wanted ones", healthWithin, Placed)
		p = w.View().Table().KindPartition(p.GetKind(), p.GetPartition())
		if w.Failure() != nil || w.Stopped() {
			return
		}
		kind := table.Kind(p.GetKind())
		ch.soon(healthIsTrue, func() error {
			return ch.checkVoters(kind.Group(p).Name(), w.View().Table().KindPartition(p.GetKind(), p.GetPartition()))
		})
		if sum := load.SumKind(kind.GetPartitions()); w.sums != nil && kind.GetName() == sum.Name || w.calls != nil && kind.GetName() == load.CallsKind {
			ch.checkSumAnswers(w.nodes[int(p.GetPartition())%len(w.nodes)], kind, p)
		}
	}
}

// checkVoters asks the wanted replicas of a partition themselves.
func (ch *checks) checkVoters(group string, p *metadata.KindPartition) error {
	w := ch.world
	for _, r := range p.GetReplicas() {
		n := w.NodeOf(r.GetReplica())
		if n == nil {
			return fmt.Errorf("group %s wants a replica on a disk that node %d has lost", group, r.GetNodeId())
		}
		st, err := n.groupStatus(group)
		if err != nil {
			return fmt.Errorf("group %s on node %d: %w", group, n.ID(), err)
		}
		unwanted := slices.ContainsFunc(st.GetVoters(), func(v *consensus.Peer) bool {
			return !slices.ContainsFunc(p.GetReplicas(), func(r *metadata.KindReplica) bool { return r.GetReplica() == v.GetReplica() })
		})
		if st.GetHalted() != "" || unwanted || len(st.GetVoters()) != len(p.GetReplicas()) {
			return fmt.Errorf("group %s should have the voters %v, and node %d says: %v", group, p.GetReplicas(), n.ID(), st)
		}
	}
	return nil
}

// keyOf returns a key of a partition.
func keyOf(kind *metadata.Kind, p *metadata.KindPartition) string {
	key := "s0"
	for i := 1; router.PartitionOf(key, kind.Modulus(p)) != p.GetPartition(); i++ {
		key = "s" + strconv.Itoa(i)
	}
	return key
}

// checkSumAnswers reads a key of a partition through a node.
func (ch *checks) checkSumAnswers(n *Node, kind *metadata.Kind, p *metadata.KindPartition) {
	w := ch.world
	key := keyOf(kind, p)
	pid := router.PID(kind.GetName(), key)
	process, _ := n.System().ProcessRegistry.Get(pid)
	answered := false
	n.askProcess(process, pid, wrapperspb.Int64(0), load.KeyTimeout, func(res any, err error) {
		answered = true
		if _, err := partition.Reply[*wrapperspb.Int64Value](res, err); err != nil {
			w.Fail(healthIsTrue, "the cluster is called healthy, but key %s fails on node %d: %v", key, n.ID(), err)
		}
	})
	w.RunUntil(func() bool { return answered }, 2*load.KeyTimeout)
}
