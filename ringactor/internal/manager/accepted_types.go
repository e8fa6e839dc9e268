package manager

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/internal/status/schema"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// maxProposedTypes bounds the bytes of types in one proposal, apart from those of its last kind.
const maxProposedTypes = 128 << 10

// waysOut is what an operator can do about a conflict.
const waysOut = `roll the program back; or correct its types as "deploy check" says; ` +
	`or, if the stored values may be lost, run "rivven-node kinds update KIND --accept-types"`

// admission says whether this node's program may touch the data of a kind.
type admission uint8

const (
	admitted    admission = iota // its types have been accepted, or can't be compared
	recording                    // they fit, but the metadata doesn't have them yet, so the node runs no server
	conflicting                  // the node doesn't announce the kind, and only stands in for it
)

// typeCheck compares the types of this node's program with those that each kind has accepted.
//
// New types that fit are recorded before the node serves the kind. So whatever has written a value is known to every
// later program, also to one on a node with an empty directory. The record is a compare-and-set: of two programs that
// conflict only with each other, one is recorded, and the other is then compared with it.
type typeCheck struct {
	m        *manager
	program  []schema.Kind // nil until it is needed
	verdicts map[string]verdict
	// proposing is set while a proposal is in flight.
	proposing bool
}

// verdict is the result of the comparison with one revision of a kind's accepted types.
type verdict struct {
	kindID, revision uint64
	admission        admission
	conflict         schema.Conflict // the first one
	// proposal has the accepted types with ours added. It is nil unless they have yet to be recorded.
	proposal []byte
	// wasRecorded keeps two programs from pushing each other out for ever, if there is room for only one.
	wasRecorded bool
}

func (t *typeCheck) admissionOf(kind string) admission { return t.verdicts[kind].admission }

// judge brings the verdicts up to date, and returns the kinds whose admission has changed.
func (t *typeCheck) judge(ctx actor.Context, state metadata.State) (changed []string) {
	if t.program == nil && t.m.cfg.Program != nil {
		t.program = t.m.cfg.Program()
	}
	for i := range t.program {
		own := &t.program[i]
		k, old := state.Kind(own.Name), t.verdicts[own.Name]
		var next verdict
		switch {
		case k.GetType() != metadata.KindDurable:
		case old.kindID == k.Id && old.revision == k.TypesRevision:
			continue
		default:
			next = t.compare(own, k, old)
		}
		t.verdicts[own.Name] = next
		if next.admission != old.admission {
			changed = append(changed, own.Name)
		}
	}
	if len(changed) > 0 {
		t.report(ctx)
	}
	return changed
}

func (t *typeCheck) compare(own *schema.Kind, k *metadata.Kind, old verdict) verdict {
	isSameKind := old.kindID == k.Id
	v := verdict{kindID: k.Id, revision: k.TypesRevision, wasRecorded: isSameKind && old.wasRecorded}
	accepted, err := schema.DecodeAccepted(k.AcceptedTypes)
	conflicts := accepted.Conflicts(own)
	if err != nil {
		conflicts = []schema.Conflict{{What: err.Error(), Advice: "Upgrade this node."}}
	}
	switch {
	case len(conflicts) > 0:
		v.admission = conflicting
		v.conflict = conflicts[0]
		t.m.log.Error("this node doesn't serve a kind, because its types conflict with those that the kind has accepted",
			zap.String("kind", k.Name), zap.Stringer("conflict", v.conflict), zap.String("next_step", waysOut))
	case accepted.EndsWith(own):
		v.wasRecorded = true
	case !v.wasRecorded:
		v.proposal = accepted.With(own).Encode()
		// A node that already serves the kind goes on, because it has written values. So does one that is rolled back.
		if v.proposal != nil && !accepted.Has(own) && !(isSameKind && old.admission == admitted) {
			v.admission = recording
		}
	}
	return v
}

// report makes the conflicts a finding of the node, or withdraws that.
func (t *typeCheck) report(ctx actor.Context) {
	kinds := slices.DeleteFunc(slices.Sorted(maps.Keys(t.verdicts)), func(kind string) bool { return t.admissionOf(kind) != conflicting })
	t.m.view.SetMisread(kinds)
	problem := actors.Problem{Cause: finding.ProgramsConflict.Cause}
	if len(kinds) > 0 {
		problem.Message = "its program would misread what is stored, so it doesn't serve the kind " + strings.Join(kinds, ", nor ")
		problem.Private = fmt.Sprintf("%s: %v", kinds[0], t.verdicts[kinds[0]].conflict)
		problem.NextStep = strings.Replace(waysOut, "KIND", kinds[0], 1)
	}
	actors.ReportProblem(ctx.ActorSystem(), problem)
}

// record proposes the types that fit and aren't recorded yet. A failed proposal is repeated with the next tick.
func (t *typeCheck) record(ctx actor.Context) {
	m := t.m
	if t.proposing {
		return
	}
	batch, size := &metadata.Batch{}, 0
	for i := range t.program {
		name := t.program[i].Name
		if v := t.verdicts[name]; v.proposal != nil && size < maxProposedTypes {
			command := &metadata.AcceptTypes{Name: name, Id: v.kindID, Revision: v.revision, Types: v.proposal}
			batch.Commands = append(batch.Commands, consensus.Pack(command))
			size += len(v.proposal)
		}
	}
	if size == 0 {
		return
	}
	t.proposing = true
	before := m.cache.state
	actors.Ask(ctx, m.cfg.Meta, consensus.NewPropose(batch), m.cfg.RequestTimeout, func(any, error) {
		t.proposing = false
		if !m.cache.state.SameKindRecords(before) { // otherwise the change that is on its way calls record
			t.record(ctx)
		}
	})
}
