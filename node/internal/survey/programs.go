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
	"github.com/hupe1980/rivven-cluster/internal/status/schema"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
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

// Programs returns the programs that the nodes run.
func (v *View) Programs() schema.Programs {
	out := schema.Programs{Programs: []schema.Program{}, Unknown: v.nodesWith(nil)}
	for _, p := range v.programs {
		out.Programs = append(out.Programs, schema.Program{Nodes: v.nodesWith(p), Kinds: p.kinds})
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

// programFindings compares each program with those that have run for longer, as "deploy check" would have.
func (v *View) programFindings() (out []client.Finding) {
	all := v.Programs().Programs
	for i, next := range all {
		for _, old := range all[:i] {
			kinds, example := v.misfits(old, next)
			if len(kinds) == 0 {
				continue
			}
			out = append(out, client.Finding{
				Cause: client.CauseProgramsConflict, Nodes: next.Nodes, Kinds: kinds,
				Message:  fmt.Sprintf("the program of %s can't read what that of %s stores, such as in kind %s", plural.Nodes(next.Nodes), plural.Nodes(old.Nodes), clip(example)),
				NextStep: `stop the deployment, and run "deploy check" with the new program; roll it back unless the change is intended`,
			})
		}
	}
	return out
}

// misfits returns the kinds that next would misread. The example names a field only for those who may read states.
func (v *View) misfits(old, next schema.Program) (kinds []string, example string) {
	for i := range old.Kinds {
		now := schema.Find(next.Kinds, old.Kinds[i].Name)
		if now == nil {
			continue
		}
		changes := schema.Compare(&old.Kinds[i], now)
		first := slices.IndexFunc(changes, func(c schema.Change) bool { return c.Breaks() })
		if first < 0 {
			continue
		}
		text := now.Name
		if v.mayRead != nil && v.mayRead(now.Name) {
			text += ": " + changes[first].String()
		}
		kinds, example = append(kinds, clip(now.Name)), cmp.Or(example, text)
	}
	return kinds, example
}
