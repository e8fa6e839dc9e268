package repair

import (
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/keyspace"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Options are what the operator allows. See client.RepairOptions.
type Options struct {
	OtherCluster, Empty bool
	Group               string
	Node                uint64
}

// Run is one repair: a plan with a source for each of its partitions. Only one goroutine may use it
// at a time.
type Run struct {
	plan    *Plan
	options Options
	targets []*target
	steps   []*step

	backupCreated time.Time
	staged        []*logstore.SnapshotRef // files with groups of the backup
}

// place is where a copy is: on a node, or in the backup.
type place struct {
	Holder
	saved *logstore.SnapshotRef
	// unexamined is set for a child on a node that can't tell whether it was filled.
	unexamined bool
}

type source = keyspace.Source[place]

// target is a partition of the plan, with all that may have keys of it.
type target struct {
	kind      *metadata.Kind
	partition *metadata.KindPartition
	sources   []*source
	silent    uint64 // a node that has not said which keys its copy has, or 0
}

// step gives one partition a new group.
type step struct {
	out client.PartitionRepair
	keyspace.Wanted
	of *target
	// partition and groupID change if the metadata have to catch up with a split first.
	partition *metadata.KindPartition
	groupID   uint64
	from      *source               // nil: the group is empty
	snapshot  *logstore.SnapshotRef // of the new group, if it comes from the backup
}

// NewRun chooses among the copies on the nodes. Errors wrap [ErrRefused].
func NewRun(p *Plan, o Options) (*Run, error) {
	r := &Run{plan: p, options: o}
	if o.Group != "" {
		return r, r.useCopy()
	}
	for _, lost := range p.Lost {
		r.targets = append(r.targets, p.target(lost.Partition, p.relatives(lost.Partition)))
	}
	r.choose()
	return r, nil
}

func (p *Plan) target(of *metadata.KindPartition, copies []Holder) *target {
	t := &target{kind: p.State.Kind(of.GetKind()), partition: of}
	for _, h := range copies {
		id, _ := partition.ParseGroup(h.Copy.GetGroup())
		examined, asked := p.examined[h.Copy]
		whole := source{Kind: t.kind, Group: id, Term: h.Copy.GetLastTerm(), Index: h.Copy.GetLastIndex(), Place: place{Holder: h}}
		switch {
		case asked && examined == nil:
			t.silent = h.Node
		case !asked && id.Partition == of.GetPartition():
			whole.Place.unexamined = id.Partition >= t.kind.GetPartitions()
			t.sources = append(t.sources, &whole)
		}
		for _, span := range examined.GetSpans() {
			s := whole
			if s.Span = span; span.GetLastIndex() != 0 {
				s.Term, s.Index = span.GetLastTerm(), span.GetLastIndex()
			}
			t.sources = append(t.sources, &s)
		}
	}
	return t
}

// useCopy plans the repair of one partition from the copy that the operator has named.
func (r *Run) useCopy() error {
	h, err := r.plan.Unused(r.options.Group, r.options.Node)
	if err != nil {
		return err
	}
	of := r.plan.PartitionOf(r.options.Group)
	t := r.plan.target(of, []Holder{h})
	keys := keyspace.Of(t.kind, of)
	if t.silent != 0 || of.GetFilling() {
		r.targets = []*target{r.plan.target(of, r.plan.relatives(of))}
		r.choose()
		return nil
	}
	if len(t.sources) == 0 {
		return fmt.Errorf("%w: node %d can't read its copy of group %s", ErrRefused, h.Node, r.options.Group)
	}
	last := t.sources[len(t.sources)-1]
	if last.IsWhole() && last.Keys().Contains(keys) {
		r.add(t, keys, last)
		return nil
	}
	if !r.options.Empty {
		return fmt.Errorf("%w: the copy of group %s on node %d lacks keys, because it has missed the end of its split: add --empty to use it anyway",
			ErrRefused, r.options.Group, h.Node)
	}
	r.add(t, keys, last).out.MayLose = fmt.Sprintf("the keys that its split had not copied to node %d, and all writes since", h.Node)
	return nil
}

// choose makes the steps from the sources that are known so far.
func (r *Run) choose() {
	r.steps = nil
	splitOff := map[keyspace.Wanted]bool{}
	for _, t := range r.targets { // a parent comes before its child
		keys := keyspace.Of(t.kind, t.partition)
		switch {
		case splitOff[keyspace.Wanted{Kind: t.kind.GetName(), Range: keys}]:
		case t.silent != 0:
			r.add(t, keys, nil).refuse(fmt.Sprintf("node %d did not say which keys its copies have: try again", t.silent))
		case t.partition.GetFilling():
			r.restartChild(t, keys)
		default:
			picks := keyspace.Choose(keys, t.sources)
			for _, pick := range picks {
				r.add(t, pick.Range, pick.From)
			}
			splitOff[keyspace.Wanted{Kind: t.kind.GetName(), Range: keyspace.First(t.kind, t.kind.Child(t.partition))}] = len(picks) > 1
		}
	}
}

// restartChild plans the repair of a child that is filling. It needs no source as long as its
// parent has the keys.
func (r *Run) restartChild(t *target, keys keyspace.Range) {
	parent := keyspace.Range{Partition: keyspace.Parent(t.kind, keys.Partition), Modulus: keys.Modulus / 2}
	s := r.add(t, keys, nil)
	if slices.ContainsFunc(t.sources, func(s *source) bool { return s.Group.Partition == parent.Partition && !s.Foreign && s.HasLeft(parent) }) {
		s.refuse("its split is being finished: try again")
		return
	}
	s.out.Source, s.out.Node, s.out.Problem = client.RepairEmpty, r.plan.hostOf(t.partition).Node, ""
	s.out.MayLose = fmt.Sprintf("nothing: its keys still belong to partition %d, and the split begins again", parent.Partition)
}

func (r *Run) add(t *target, keys keyspace.Range, from *source) *step {
	s := &step{Wanted: keyspace.Wanted{Kind: t.kind.GetName(), Range: keys}, of: t, partition: t.partition, groupID: r.plan.groupID, from: from}
	s.out = client.PartitionRepair{Kind: s.Kind, Partition: keys.Partition}
	half := slices.IndexFunc(t.sources, func(s *source) bool {
		return s.Place.Copy != nil && s.Group.Partition == keys.Partition && !s.IsWhole() && !s.GetBlank()
	})
	switch {
	case from != nil && from.Place.saved != nil:
		s.out.Source, s.out.Node, s.out.Index = client.RepairFromBackup, r.plan.Self.NodeID, from.Index
		s.out.MayLose = "writes since " + r.backupCreated.UTC().Format(time.RFC3339)
	case from != nil:
		s.out.Source, s.out.Node, s.out.Index, s.out.MayLose = client.RepairFromReplica, from.Place.Node, from.Index, s.lossOfReplica()
	case r.options.Empty:
		s.out.Source, s.out.Node, s.out.MayLose = client.RepairEmpty, r.plan.hostOf(t.partition).Node, "all its state"
		if half >= 0 {
			s.out.MayLose += fmt.Sprintf("; the part of its keys that node %d has is set aside", t.sources[half].Place.Node)
		}
	case half >= 0:
		s.refuse(fmt.Sprintf("node %d has missed the end of its split and lacks keys: give a backup that has it or its parent, or let it start empty", t.sources[half].Place.Node))
	default:
		s.refuse("no copy is left: give a backup that has it, or let it start empty")
	}
	r.steps = append(r.steps, s)
	return s
}

func (s *step) lossOfReplica() string {
	switch from := s.from; {
	case from.Group.Partition != s.Partition:
		return fmt.Sprintf("writes that had not reached partition %d on node %d, and all since its keys were split off", from.Group.Partition, from.Place.Node)
	case from.Group != s.of.kind.Group(s.of.partition):
		return fmt.Sprintf("writes that had not reached group %s on node %d, and all since that was set aside", from.Group.Name(), from.Place.Node)
	case from.Place.unexamined:
		return fmt.Sprintf("writes that had not reached node %d, and whole keys if it has missed the end of a split: upgrade it to find out", from.Place.Node)
	default:
		return fmt.Sprintf("writes that had not reached node %d", from.Place.Node)
	}
}

func (s *step) refuse(problem string) {
	s.out = client.PartitionRepair{Kind: s.Kind, Partition: s.Partition, Source: client.RepairNone, Problem: problem}
}

// needsSplit reports whether the step has only a part of the keys of the partition that was lost.
func (s *step) needsSplit() bool { return s.Range != keyspace.Of(s.of.kind, s.of.partition) }

// Report returns the plan, or the result once the run was applied.
func (r *Run) Report() client.Repair {
	out := client.Repair{Partitions: []client.PartitionRepair{}, SetAside: []client.SetAsideCopy{}, BackupCreated: r.backupCreated}
	for _, s := range r.steps {
		out.Partitions = append(out.Partitions, s.out)
	}
	for _, p := range r.plan.Undecided {
		problem := "unknown whether it has a quorum, because its replicas change or don't run: try again"
		if i := slices.IndexFunc(r.plan.copies[p], Holder.isUnchecked); i >= 0 {
			problem = fmt.Sprintf("node %d is still reading its halted replica to see whether that is intact: try again", r.plan.copies[p][i].Node)
		}
		if r.options.Group == "" {
			out.Partitions = append(out.Partitions, client.PartitionRepair{
				Kind: p.GetKind(), Partition: p.GetPartition(), Source: client.RepairNone, Problem: problem,
			})
		}
	}
	for _, h := range r.plan.SetAside {
		out.SetAside = append(out.SetAside, client.SetAsideCopy{
			Group: h.Copy.GetGroup(), Node: h.Node, Term: h.Copy.GetLastTerm(), Index: h.Copy.GetLastIndex(), Bytes: h.Copy.GetBytes(),
		})
	}
	return out
}
