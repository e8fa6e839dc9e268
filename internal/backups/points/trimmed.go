package points

import (
	"context"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
)

// WithTrimmed returns the objects that some logs need, and that may also contain batches from before a log's start.
//
// That happens in two ways. A log's first extent may begin before its start. And the partitions of a topic share objects,
// so a quiet one keeps the trimmed extents of the others. Such an object has bytes that no extent refers to.
func WithTrimmed(ctx context.Context, b bucket.Bucket, series string, logs []*Log) (objects map[string]bool, _ error) {
	isTrimmed := map[string]bool{} // by the topic's id
	for _, l := range logs {
		if l.Start.Offset > 0 {
			isTrimmed[l.TopicID] = true
		}
	}
	objects = map[string]bool{}
	used := map[string]int64{}
	for _, l := range slices.DeleteFunc(slices.Clone(withNext(logs)), func(l *Log) bool { return !isTrimmed[l.TopicID] }) {
		if len(l.Extents) > 0 && l.StoredFrom.Offset < l.Start.Offset {
			objects[l.Extents[0].Object] = true
		}
		for _, e := range l.Extents {
			used[e.Object] += e.Length
		}
	}
	if len(used) == 0 {
		return nil, nil
	}
	listed, err := b.List(ctx, series+dataFolder, "")
	for _, o := range listed {
		if bytes := used[o.Name]; bytes > 0 && bytes < o.Size {
			objects[o.Name] = true
		}
	}
	return objects, err
}
