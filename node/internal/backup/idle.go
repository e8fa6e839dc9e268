package backup

import (
	"context"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
)

// A cut adds two entries to the log of every durable partition, which change nothing that a restore needs.
// So a partition is idle if its log has only such holds after the end of its chain.
//
// If all partitions are idle, they all had the states of their chains at the moment when the view began,
// and need no cut. If only some are, their chains stay as they are until their holds are worth an extent.

const (
	// idleEntriesMax is the number of entries from which on the holds of an idle partition are uploaded.
	idleEntriesMax = 128
	// idleSlack is by how much the chain of an idle partition may outgrow its snapshot.
	idleSlack = 1 << 20
)

// isIdle reports false if it can't tell.
func (a *attempt) isIdle(ctx context.Context, m *mark) bool {
	end := a.chains[m.name].End
	if end.Index == m.index {
		return true
	}
	if !m.durable || m.index-end.Index > idleEntriesMax {
		return false
	}
	chunk, err := a.c.fetchLog(ctx, m, end)
	return err == nil && hasOnlyHolds(chunk, end, m)
}

func (a *attempt) needsCut(ctx context.Context, v *view) bool {
	return v.messages && a.hasChanged(ctx, v, effectStage)
}

// hasChanged reports whether a stage has a durable partition that isn't idle.
func (a *attempt) hasChanged(ctx context.Context, v *view, s stage) bool {
	return slices.ContainsFunc(v.marks, func(m *mark) bool { return m.durable && m.stage == s && !a.isIdle(ctx, m) })
}

// hasOnlyHolds reports whether a chunk leads from a position to a mark with nothing but holds, and the empty
// entries of new leaders.
func hasOnlyHolds(chunk *Chunk, after points.Position, m *mark) bool {
	if chunk.GetLast().GetIndex() != m.index {
		return false
	}
	hold := proto.MessageName(&durable.Hold{})
	entries, err := points.DecodeEntries(chunk.GetData(), after)
	return err == nil && !slices.ContainsFunc(entries, func(e *raftpb.Entry) bool {
		url := wire.CommandType(e)
		return len(e.GetData()) > 0 && url[strings.LastIndexByte(url, '/')+1:] != string(hold)
	})
}
