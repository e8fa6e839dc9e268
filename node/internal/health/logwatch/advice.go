package logwatch

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/internal/status/logstatus"
	"github.com/hupe1980/rivven-cluster/node/internal/health/diagnose"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// makeRoom names the remedies that keep all events first. Then it proposes to delete what frees a fifth of the disk, but
// at most half of the disk's largest topic, or three quarters if appends need that.
func (f facts) makeRoom(d room.State) string {
	f.topics = slices.DeleteFunc(slices.Clone(f.topics), func(t logstatus.Totals) bool { return t.Disk != nil && t.Disk.State().Dir != d.Dir })
	if f.bytes() <= d.Lacking || f.bytes() < d.Size/100 {
		return fmt.Sprintf("remove other files from the disk, or enlarge it or its quota, by at least %s", plural.Bytes(max(d.Lacking, d.Size/10-d.Room, 1<<20)))
	}
	const keeping = "enlarge the disk, or add a node: replicas that aren't pinned move by themselves to disks with room"
	// The oldest records of a compacted topic may be the last values of their keys.
	// A tiered topic would lose its whole archive before the first byte of this disk.
	f.topics = slices.DeleteFunc(f.topics, func(t logstatus.Totals) bool { return t.IsCompacted || t.HasArchive })
	if f.bytes() <= d.Lacking || f.bytes() < d.Size/100 {
		return keeping
	}
	largest := slices.MaxFunc(f.topics, func(a, b logstatus.Totals) int { return cmp.Compare(a.Bytes, b.Bytes) })
	needed := max(d.Lacking, min(d.Lacking+d.Size/5-d.Room, largest.Bytes/2))
	if d.HoldsData {
		needed = max(needed, diagnose.MinDiskFree+diagnose.MinDiskFree/4-d.Free)
	}
	replicas := f.replicas.Replicas(largest.Topic, largest.TopicID)
	switch {
	case len(replicas) == 0: // they have just left
		return keeping
	case f.replicas.HasAll(largest):
		return keeping + "; as a last resort, " + proposeRetention(replicas, largest.Bytes, min(needed, largest.Bytes*3/4))
	}
	// A retention would also cut the partitions on other nodes, which may be far larger than any that this node knows.
	return keeping + "; as a last resort, " + proposeTrim(replicas, needed)
}

// proposeRetention finds the highest limit that frees enough. It applies to each partition, so the largest ones lose most.
func proposeRetention(replicas []logstatus.Replica, total, needed int64) string {
	deleted := func(limit int64) (sum int64) {
		for i := range replicas {
			sum += max(replicas[i].Bytes-limit, 0)
		}
		return sum
	}
	kib := int64(max(sort.Search(int(total>>10), func(kib int) bool { return deleted(int64(kib+1)<<10) < needed }), 1))
	limit := fmt.Sprintf("%dKiB", kib)
	if kib >= 16<<10 {
		kib -= kib % 1024
		limit = fmt.Sprintf("%dMiB", kib>>10)
	}
	return fmt.Sprintf(`"rivven-node topics update %s --set log.max_bytes=%s" deletes the oldest %s of the topic's %s for good`,
		replicas[0].Topic, limit, plural.Bytes(deleted(kib<<10)), plural.Bytes(total))
}

// proposeTrim takes at most half of the events of the largest partition.
func proposeTrim(replicas []logstatus.Replica, needed int64) string {
	r := slices.MaxFunc(replicas, func(a, b logstatus.Replica) int { return cmp.Compare(a.Bytes, b.Bytes) })
	deleted := min(needed, r.Bytes/2)
	events := uint64(float64(r.End-r.Start) * float64(deleted) / float64(max(r.Bytes, 1)))
	return fmt.Sprintf(`"rivven-node topics trim %s %d --offset %d" deletes about the oldest %s of that partition's %s for good`,
		r.Topic, r.Partition, r.Start+events, plural.Bytes(deleted), plural.Bytes(r.Bytes))
}
