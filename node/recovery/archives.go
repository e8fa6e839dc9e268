package recovery

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// laterKeys returns the commands that add the keys which the old cluster has made since a point. Disks that have survived
// may have dropped events that are sealed with those.
func laterKeys(ctx context.Context, point *points.Reader, state metadata.State) (commands []proto.Message, _ error) {
	ring, err := archive.LoadKeys(ctx, point.Bucket(), point.Point.Series, point.Keys)
	if err != nil {
		return nil, fmt.Errorf("read the keys of the archive: %w", err)
	}
	for i := range ring {
		if r := ring[i].Record(); state.Config(r.Key) == nil {
			commands = append(commands, &metadata.SetConfig{Key: r.Key, Value: r.Value})
		}
	}
	return commands, nil
}

// laterStarts returns the commands that repeat a trim or an expiry which came between a backup's metadata and its log. The
// events between the index and the log would otherwise look lost, and a file with whole logs would need the archive.
func laterStarts(state metadata.State, logs []Log) (commands []proto.Message) {
	for i := range logs {
		l := &logs[i]
		key := archive.IndexKey(l.TopicID, l.Partition)
		e := state.Config(key)
		x := archive.DecodeIndex(archive.Record{Value: e.GetValue(), Revision: e.GetRevision()})
		deleted, isWhole := min(l.Start, l.removed), l.Start <= l.removed
		if x != nil && x.Err == nil && deleted > x.Start && (isWhole || deleted > x.End.Offset) {
			x.RaiseStart(deleted)
			commands = append(commands, &metadata.SetConfig{Key: key, Value: x.Encode()})
		}
	}
	return commands
}
