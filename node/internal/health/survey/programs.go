package survey

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/internal/status/schema"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const (
	// maxPrograms bounds the different programs in a view. The nodes with further ones count as unknown.
	maxPrograms = 8
)

// ownProgram describes this node's program, once somebody asks. It outlives a restart of the actor.
type ownProgram struct {
	kinds   []schema.Kind
	encoded []byte
	hash    uint64
	started *time.Duration // on Env.Boot
}

func (r *reporter) program() *ownProgram {
	p := r.own
	if p.hash == 0 {
		p.encoded = schema.Encode(ringactor.InspectProgram(r.cfg.Kinds))
		_ = json.Unmarshal(p.encoded, &p.kinds) // as the other nodes see it
		hash := fnv.New64a()
		_, _ = hash.Write(p.encoded)
		p.hash = hash.Sum64() | 1
	}
	return p
}

// describeProgram returns nil unless the asker has sent the hash of its own program.
func (r *reporter) describeProgram(ctx actor.Context, asker uint64) *Program {
	if asker == 0 {
		return nil
	}
	own := r.program()
	p := &Program{Hash: own.hash, UptimeMs: (actors.EnvOf(ctx).Boot() - *own.started).Milliseconds()}
	if asker != own.hash {
		p.Kinds = own.encoded
	}
	return p
}

// program is one that some nodes of a view run.
type program struct {
	hash     uint64
	kinds    []schema.Kind
	uptimeMs int64 // the longest of its nodes
}

// addProgram takes what a node has said of its program, which may be nil.
func (v *View) addProgram(n *node, p *Program, own *ownProgram) {
	i := slices.IndexFunc(v.programs, func(known *program) bool { return known.hash == p.GetHash() })
	if i < 0 {
		if p == nil || len(v.programs) == maxPrograms || len(p.GetKinds()) > schema.MaxBytes {
			return
		}
		next := &program{hash: p.GetHash()}
		if next.hash == own.hash {
			next.kinds = own.kinds
		} else if err := json.Unmarshal(p.GetKinds(), &next.kinds); err != nil {
			return
		}
		i, v.programs = len(v.programs), append(v.programs, next)
	}
	n.program = v.programs[i]
	n.program.uptimeMs = max(n.program.uptimeMs, p.GetUptimeMs())
	slices.SortStableFunc(v.programs, func(a, b *program) int { return cmp.Compare(b.uptimeMs, a.uptimeMs) })
}

// Programs returns the programs that the nodes run, and the types that the kinds have accepted.
func (v *View) Programs() schema.Programs {
	out := schema.Programs{Programs: []schema.Program{}, Unknown: v.nodesWith(nil)}
	for _, p := range v.programs {
		out.Programs = append(out.Programs, schema.Program{Nodes: v.nodesWith(p), Kinds: p.kinds})
	}
	for _, k := range v.Kinds {
		if types := k.GetKind().GetAcceptedTypes(); len(types) > 0 {
			out.Accepted = append(out.Accepted, schema.AcceptedOfKind{Kind: k.GetKind().GetName(), Types: types})
		}
	}
	return out
}

func (v *View) nodesWith(p *program) []uint64 {
	ids := []uint64{}
	for _, n := range v.nodes {
		if n.program == p && (p != nil || n.record != nil || n.member.Up()) {
			ids = append(ids, n.id)
		}
	}
	return ids
}

// conflicted names a node that doesn't serve a kind because of its types. That ends a rolling deployment at its first node.
func (v *View) conflicted() string {
	for _, n := range v.nodes {
		for _, p := range n.problems {
			if p.Cause == finding.ProgramsConflict.Cause {
				return fmt.Sprintf("node %d: %s: %s", n.id, clip(p.Message), clip(p.NextStep))
			}
		}
	}
	return ""
}
