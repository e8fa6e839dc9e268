package saved

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/internal/start/statewiring"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// cacheBytes is the memory for the pages of a partition that is rebuilt.
const cacheBytes = 16 << 20

// Point is a restore point that a command reads.
type Point struct {
	*points.Reader
	program *command.Program
	tempDir string
}

// ShowProgress prints how much of some chains and logs has been read, at most once a second.
func (p *Point) ShowProgress(chains []*points.Chain, logs ...*points.Log) {
	var read atomic.Int64
	var total int64
	for _, l := range logs {
		total += l.PlainBytes()
	}
	for _, c := range chains {
		total += c.Bytes()
	}
	report := p.program.Progress()
	p.Progress = func(bytes int64) {
		report("%.1f of %.1f MiB read", float64(read.Add(bytes))/(1<<20), float64(total)/(1<<20))
	}
}

// bench rebuilds one group of a point after the other. A durable partition is kept on disk meanwhile.
type bench struct {
	*Point
	store    *checkpoint.Store
	metadata metadata.State
	meta     *applier.Replayer
}

// withBench calls use once the metadata are rebuilt.
func (p *Point) withBench(ctx context.Context, use func(*bench) error) (err error) {
	b, machine := &bench{Point: p}, &metadata.Machine{}
	if b.meta, err = statewiring.Replay(ctx, p.Reader, p.Chains[0], machine, nil); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(p.tempDir, "rivven-backup-*")
	if err != nil {
		return command.Usage("%w: choose another --temp-dir", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	files, err := statewiring.Open(filepath.Join(dir, "states"), nil, cacheBytes, actors.NoMetrics)
	if err != nil {
		return err
	}
	b.store, b.metadata = files.Checkpoints(), machine.State()
	return errors.Join(use(b), b.store.Close())
}

// kindOf returns what the program has of a kind, the zero Kind if nothing.
func (b *bench) kindOf(name string) ringactor.Kind {
	for _, k := range b.program.Kinds {
		if k.Name == name && k.Type == b.metadata.Kind(name).GetType() {
			return k
		}
	}
	return ringactor.Kind{}
}

// machineOf returns nil for a state machine that the program doesn't have.
func (b *bench) machineOf(c *points.Chain) consensus.Machine {
	group, ofKind := partition.ParseGroup(c.Group)
	switch kind := b.kindOf(group.Kind); {
	case !ofKind:
	case b.metadata.Kind(group.Kind).GetType() == metadata.KindDurable:
		return new(durable.Replica).NewMachine()
	case kind.Open != nil:
		return kind.Open(group).Machine()
	}
	return nil
}

// rebuild calls use while a machine has the state of a chain.
func (b *bench) rebuild(ctx context.Context, c *points.Chain, machine consensus.Machine, use func(*applier.Replayer) error) error {
	disk, err := b.store.Open(c.Group, func() {})
	if err != nil {
		return err
	}
	replayer, err := statewiring.Replay(ctx, b.Reader, c, machine, disk)
	if err == nil {
		err = use(replayer)
	}
	return errors.Join(err, b.store.Remove(c.Group))
}

// Verified says what [Point.Verify] has found intact.
type Verified struct {
	Groups int   `json:"groups"`
	Bytes  int64 `json:"bytes"`
	// Digests is the number of groups whose rebuilt state has the digest that it had in the cluster.
	Digests int `json:"digests"`
	// NotRebuilt are the groups whose state machines the program lacks. Their data was read and checked.
	NotRebuilt []string `json:"not_rebuilt,omitempty"`
	// TrackedTopics are the topics of which the point has only the metadata.
	TrackedTopics []string `json:"tracked_topics,omitempty"`
	// Incomplete are the topics whose logs are short or missing, although they hadn't opted out of backups.
	Incomplete []string `json:"incomplete,omitempty"`
	// Logs also says what is damaged in them.
	Logs []recovery.Log `json:"logs,omitempty"`
}

// Verify reads all of the point, and rebuilds the state of each group whose machine the program has.
func (p *Point) Verify(ctx context.Context) (v Verified, err error) {
	p.ShowProgress(p.Chains, p.Logs...)
	hasLogs, hasShortLogs := map[string]bool{}, map[string]bool{}
	for _, l := range p.Logs {
		hasLogs[l.Topic] = hasLogs[l.Topic] || !l.WasNeverRead() || l.IsDeleted
		hasShortLogs[l.Topic] = hasShortLogs[l.Topic] || l.Short != "" && !l.IsDeleted
	}
	err = p.withBench(ctx, func(b *bench) error {
		if missing := statewiring.MissingInPoint(p.Reader, b.metadata); len(missing) > 0 {
			return fmt.Errorf("the point lacks the groups %q", missing)
		}
		for t := range b.metadata.Topics() {
			if t.Tracked && !hasLogs[t.Name] {
				v.TrackedTopics = append(v.TrackedTopics, t.Name)
			}
			if t.Tracked && logcopy.IsWanted(t.SettingsMap()) && (!hasLogs[t.Name] || hasShortLogs[t.Name]) {
				v.Incomplete = append(v.Incomplete, t.Name)
			}
		}
		for i, c := range p.Chains {
			var err error
			switch machine := b.machineOf(c); {
			case i == 0: // the bench has the metadata
			case machine != nil:
				err = b.rebuild(ctx, c, machine, func(*applier.Replayer) error { return nil })
			default:
				v.NotRebuilt, err = append(v.NotRebuilt, c.Group), p.readAll(ctx, c)
			}
			if err != nil {
				return err
			}
			if v.Groups, v.Bytes = v.Groups+1, v.Bytes+c.Bytes(); c.Digest != 0 {
				v.Digests++
			}
		}
		return nil
	})
	if err == nil {
		v.Logs, err = recovery.VerifyLogs(ctx, p.Reader)
	}
	return v, err
}

func (p *Point) readAll(ctx context.Context, c *points.Chain) error {
	if _, err := io.Copy(io.Discard, p.Snapshot(ctx, c)); err != nil {
		return err
	}
	for _, err := range p.Log(ctx, c) {
		if err != nil {
			return err
		}
	}
	return nil
}

// chainsOf returns the chains of the partitions of some kinds.
func (p *Point) chainsOf(kinds ...string) []*points.Chain {
	return slices.DeleteFunc(slices.Clone(p.Chains), func(c *points.Chain) bool {
		group, ofKind := partition.ParseGroup(c.Group)
		return !ofKind || !slices.Contains(kinds, group.Kind)
	})
}

// Save writes the metadata and the partitions of some kinds as "backup save" would have at the point.
func (p *Point) Save(ctx context.Context, out io.Writer, kinds []string) error {
	w, err := recovery.NewWriter(out, recovery.Header{ClusterID: p.ClusterID, ClusterName: p.ClusterName, NodeID: p.NodeID, Created: p.Point.Time})
	if err != nil {
		return err
	}
	add := func(ref *logstore.SnapshotRef, data io.Reader) error {
		return w.Add(members.SoleVoter(ref, members.Peer{NodeID: p.NodeID, Replica: 1}), data) // a repair gives it another
	}
	return p.withBench(ctx, func(b *bench) error {
		addState := func(r *applier.Replayer) error {
			ref, data, err := b.store.WriteTemp(r.At(), r)
			if err != nil {
				return err
			}
			return errors.Join(add(ref, data), data.Close())
		}
		chains := p.chainsOf(kinds...)
		p.ShowProgress(chains)
		err := addState(b.meta)
		for i := 0; i < len(chains) && err == nil; i++ {
			switch c, machine := chains[i], b.machineOf(chains[i]); {
			case len(c.Log) == 0:
				err = add(c.Ref(), p.Snapshot(ctx, c))
			case machine == nil:
				err = command.Usage("group %s is a state machine, which only the app can rebuild: run this command with the app's program", c.Group)
			default:
				err = b.rebuild(ctx, c, machine, addState)
			}
		}
		if err != nil {
			return err
		}
		return w.Close()
	})
}
