package topiclog

import (
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/segments"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// Files stores logs in a directory, as segments with checksums. It supports the retention by age and by size.
//
// A relative dir, such as "events", lies in each node's data directory. In an absolute dir, each node uses a folder of its
// own, such as "node-3". The data directory remembers that the logs exist, so that a disk that isn't mounted is reported
// and not taken for an empty one. See docs/reference/storage.md.
func Files(dir string) storage.Storage { return segments.InDirectory(dir) }

// FilesOn is [Files] for simulated tests: it stores the same format on the disk that it gets for each node, such as a
// testkit.AppDisk. Its segments have only 4 KiB, so that a short test creates and deletes many of them. It forgets
// its caches whenever a node starts, so all nodes and seeds of a test may share it.
func FilesOn(disk func(topic.Host) storage.Disk) storage.Storage { return segments.Simulated(disk) }
