package worlds_test

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// createTopic sends requests until a topic exists.
func createTopic(w *testkit.World, name string, partitions uint32) {
	w.At(w.Now()+time.Second, func() {
		if w.View().Table().Topic(name) == nil {
			w.Nodes()[0].Request(actors.NameRing, &partition.CreateTopic{Name: name, Partitions: partitions, ReplicationFactor: 3}, time.Second, func(any, error) {})
			createTopic(w, name, partitions)
		}
	})
}

// intrude proposes changes for earlier and later epochs than the present ones, and leaders that are not in sync.
func intrude(w *testkit.World) {
	r := w.Rand("intruder")
	var again func()
	again = func() {
		w.At(w.Now()+time.Duration(r.Int64N(int64(500*time.Millisecond))), again)
		if p := anyPartition(r, w.View()); p != nil {
			off := uint64(1 + r.IntN(2)) //nolint:gosec // small
			leader, partition := p.GetLeaderEpoch(), p.GetPartitionEpoch()
			inSync := slices.Clone(p.GetIsr())
			switch r.IntN(4) {
			case 0:
				inSync = slices.DeleteFunc(inSync, func(id uint64) bool { return id == p.GetLeader() })
			case 1:
				leader, partition = leader+off, partition+off
			case 2:
				partition += off
			default:
				partition -= min(off, partition)
			}
			command := &metadata.UpdatePartitionISR{
				Topic: p.GetTopic(), Partition: p.GetPartition(), LeaderEpoch: leader, PartitionEpoch: partition, Isr: inSync,
			}
			w.Nodes()[r.IntN(5)].Request(metaActor, consensus.NewPropose(command), time.Second, func(any, error) {})
		}
	}
	again()
}

func anyPartition(r *rand.Rand, v testkit.View) *metadata.Partition {
	all := slices.Collect(v.Table().Partitions())
	if len(all) == 0 {
		return nil
	}
	return all[r.IntN(len(all))]
}
