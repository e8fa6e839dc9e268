package saved

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/points"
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
			return b.extract(ctx, kind, s, write)
		}
	})
	return lines, err
}

// extract takes each key from the partition that would have it after a restore. In a split both halves
// have its records. The metadata decide, unless the parent has given up the key since they were read.
func (b *bench) extract(ctx context.Context, kind *metadata.Kind, s Selection, write func(key string, line any) error) error {
	chains := slices.DeleteFunc(b.chainsOf(s.Kind), func(c *points.Chain) bool {
		group, _ := partition.ParseGroup(c.Group)
		return s.Key != "" && router.PartitionOf(s.Key, keyspace.First(kind, group.Partition).Modulus) != group.Partition
	})
	b.ShowProgress(chains)
	moduli := map[uint32]uint32{}
	for _, c := range chains {
		group, _ := partition.ParseGroup(c.Group)
		p := b.metadata.KindPartition(s.Kind, group.Partition)
		if p == nil {
			return fmt.Errorf("the metadata of the point don't name its group %s", c.Group)
		}
		if p.GetFilling() && moduli[keyspace.Parent(kind, group.Partition)] < kind.Modulus(p) {
			continue
		}
		saved := ringactor.InspectSaved(b.kindOf(s.Kind))
		if err := b.rebuild(ctx, c, saved.Machine(), func(*applier.Replayer) error {
			moduli[group.Partition] = max(kind.Modulus(p), saved.Modulus())
			for line, err := range saved.Lines(group.Partition, moduli[group.Partition], cmp.Or(s.Key, s.Prefix)) {
				if err == nil {
					err = cmp.Or(ctx.Err(), write(line.Key, line))
				}
				if err != nil {
					return err
				}
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}
