package backup

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
)

// Next asks for the next [Part] of a backup, which comes within about a second. Send one at a time.
// A backup that is not read for a minute ends. Local message.
type Next struct {
	// ID is that of the previous part. 0 begins a backup, with the following fields.
	ID uint64
	// Partial leaves out the groups that can't be read, except for the metadata, and marks such logs as short.
	Partial bool
	// Timeout is how long the backup waits without any progress. Default 10 s.
	Timeout time.Duration
	// WithoutLogs leaves out the events of all topics.
	WithoutLogs bool
	// WithoutArchive leaves out the events that are only in the archive.
	WithoutArchive bool
}

// Cancel ends a backup. It has no answer. Local message.
type Cancel struct{ ID uint64 }

// Part answers [Next]. A part without Snapshot, Data, LogData, Done and Err only reports progress.
type Part struct {
	ID uint64
	// Groups is the number of groups in the cluster, and Ready that of those with a fresh snapshot.
	Groups int
	Ready  int
	// Snapshot begins a group. Its data is the Data of this part and of the following ones.
	Snapshot *logstore.SnapshotRef
	Data     []byte
	// HasLogs is set with the first Snapshot if parts with LogData follow the last group.
	HasLogs bool
	// RefersToArchives is set with it if those logs lack the records that are only in archives.
	RefersToArchives bool
	LogData          []byte

	// Done ends a backup that succeeded.
	Done bool
	// Omitted are the groups that a partial backup left out. Set with Done.
	Omitted []string
	// SilentNodes did not say which groups they store. Set with Done.
	SilentNodes []uint64
	// Err ends a backup that failed.
	Err error
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Part) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Chunk) IgnoreDeadLetterLogging() {}

// WireTypes returns the messages that the actor accepts from other nodes.
func WireTypes() []proto.Message {
	return []proto.Message{&ListGroups{}, &ReadChunk{}, &KeepCut{}, &KeepLogs{}, &GetSettings{}, &durable.Hold{}}
}

// Of the groups that are missing, an error gives the reasons of reasonsMax and names namesMax.
const (
	reasonsMax = 8
	namesMax   = 256
)

// missingError names groups that can't be read. It wraps the reason of the first one.
func missingError(missing []*group, of int) error {
	var rest strings.Builder
	for i, g := range missing[:min(len(missing), namesMax)] {
		switch {
		case i == 0:
		case i < reasonsMax:
			fmt.Fprintf(&rest, "\n  group %s: %v", g.name, g.err)
		case i == reasonsMax:
			fmt.Fprintf(&rest, "\n  also %s", g.name)
		default:
			fmt.Fprintf(&rest, ", %s", g.name)
		}
	}
	if len(missing) > namesMax {
		fmt.Fprintf(&rest, " and %d more", len(missing)-namesMax)
	}
	return fmt.Errorf("%d of %d groups can't be read:\n  group %s: %w%s\n"+
		"start their nodes, or see \"rivven-node repair plan\"; \"backup save --partial\" saves the others",
		len(missing), of, missing[0].name, missing[0].err, rest.String())
}
