package saved

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/internal/keyspace"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
)

// Selection is the keys of a durable kind that have a prefix, or one of them.
type Selection struct{ Kind, Prefix, Key string }

// Extract writes the lines that "kinds export" would have written at the point, and returns their number.
// They have each transaction whole or not at all. It warns of those in doubt, which it leaves out.
func (p *Point) Extract(ctx context.Context, out io.Writer, s Selection) (lines int, err error) {
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)
	write := func(key string, line any) error {
		if s.Key != "" && key != s.Key {
			return nil
		}
		lines++
		return encoder.Encode(line)
	}
	err = p.withBench(ctx, func(b *bench) error {
		switch kind := b.metadata.Kind(s.Kind); {
		case kind == nil:
			return notFound("the point has no kind %.70q", s.Kind)
		case kind.GetType() != metadata.KindDurable:
			return command.Usage("%s is no durable kind, so it has no keys to extract", s.Kind)
		default:
			x := &extraction{bench: b, Selection: s, kind: kind, write: write, moduli: map[uint32]uint32{}, committed: map[string]bool{}, deciders: map[string]bool{}}
			return x.run(ctx)
		}
	})
	if err == nil && s.Key != "" && lines == 0 {
		err = notFound("%s had no key %.200q", s.Kind, s.Key)
	}
	return lines, err
}

// extraction reads the selected keys of one kind.
type extraction struct {
	*bench
	Selection
	kind  *metadata.Kind
	write func(key string, line any) error

	moduli    map[uint32]uint32 // of the partitions that were read
	committed map[string]bool   // the transactions whose commits are under way
	deciders  map[string]bool   // the kinds that may have such commits for the selected keys
	waiting   []*points.Chain   // the partitions in which selected keys are locked
}

// run takes each key from the partition that would have it after a restore. In a split both halves
// have its records. The metadata decide, unless the parent has given up the key since they were read.
//
// A transaction may have committed at some of its keys while others are still locked. So a partition
// with locks is put off until all commits are known, and then read again.
func (x *extraction) run(ctx context.Context) error {
	chains := slices.DeleteFunc(x.chainsOf(x.Kind), func(c *points.Chain) bool {
		group, _ := partition.ParseGroup(c.Group)
		return x.Key != "" && router.PartitionOf(x.Key, keyspace.First(x.kind, group.Partition).Modulus) != group.Partition
	})
	x.ShowProgress(chains)
	for _, c := range chains {
		if err := x.readKeys(ctx, c, false); err != nil {
			return err
		}
	}
	others := slices.DeleteFunc(x.chainsOf(slices.Collect(maps.Keys(x.deciders))...), func(c *points.Chain) bool {
		group, _ := partition.ParseGroup(c.Group)
		return slices.Contains(chains, c) || x.metadata.Kind(group.Kind).GetType() != metadata.KindDurable
	})
	x.ShowProgress(slices.Concat(others, x.waiting))
	for _, c := range others {
		saved := ringactor.InspectSaved(ringactor.Kind{})
		if err := x.rebuild(ctx, c, saved.Machine(), func(*applier.Replayer) error { return saved.AddCommits(x.committed) }); err != nil {
			return err
		}
	}
	for _, c := range x.waiting {
		if err := x.readKeys(ctx, c, true); err != nil {
			return err
		}
	}
	return nil
}

// readKeys writes the keys of a partition, or puts it off. decided says that all commits are known.
func (x *extraction) readKeys(ctx context.Context, c *points.Chain, decided bool) error {
	group, _ := partition.ParseGroup(c.Group)
	p := x.metadata.KindPartition(x.Kind, group.Partition)
	if p == nil {
		return fmt.Errorf("the metadata of the point don't name its group %s", c.Group)
	}
	if p.GetFilling() && x.moduli[keyspace.Parent(x.kind, group.Partition)] < x.kind.Modulus(p) {
		return nil
	}
	saved, prefix := ringactor.InspectSaved(x.kindOf(x.Kind)), cmp.Or(x.Key, x.Prefix)
	return x.rebuild(ctx, c, saved.Machine(), func(*applier.Replayer) error {
		x.moduli[group.Partition] = max(x.kind.Modulus(p), saved.Modulus())
		if !decided {
			deciders, err := saved.Deciders(prefix)
			if err = cmp.Or(err, saved.AddCommits(x.committed)); err != nil {
				return err
			}
			if len(deciders) > 0 {
				maps.Copy(x.deciders, deciders)
				x.waiting = append(x.waiting, c)
				return nil
			}
		}
		inDoubt, err := saved.InDoubt(prefix)
		if err != nil {
			return err
		}
		x.warnOf(inDoubt, group.Partition)
		for line, err := range saved.Lines(group.Partition, x.moduli[group.Partition], prefix, x.committed) {
			if err == nil {
				err = cmp.Or(ctx.Err(), x.write(line.Key, line))
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// warnOf names the selected keys among those that a partition has in doubt.
func (x *extraction) warnOf(inDoubt []string, in uint32) {
	for _, key := range inDoubt {
		if (x.Key == "" || key == x.Key) && router.PartitionOf(key, x.moduli[in]) == in {
			_, _ = fmt.Fprintf(x.program.Err, "warning: key %q lacks a transaction that was in doubt, and that other keys may have\n", key) // the work goes on without it
		}
	}
}
