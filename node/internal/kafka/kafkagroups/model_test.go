//go:build long

package kafkagroups_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// What users were promised.
const (
	oneOwner      = "groups: no two members of one generation own a partition"
	fencedCommits = "groups: a fenced member can't commit"
	commitsStay   = "groups: no acknowledged commit is lost"
	groupsSettle  = "groups: every group settles"
)

// groupModel knows only what the clients of one group have been told.
type groupModel struct {
	w         *testkit.World
	name      string
	members   []*member
	isSettled bool
	silence   silence

	owners map[ownership]string
	// generation is the highest that any member has been told, and fenced has the ids that are known to be out.
	generation int32
	fenced     map[string]bool
	// commits is indexed by the offset, which is therefore unique. clock orders their beginnings and ends.
	commits []*commit
	clock   int
}

type ownership struct {
	generation int32
	partition  byte
}

type commit struct {
	partition byte
	// acknowledged is 0 unless it was.
	began, acknowledged int
	isRefused           bool
}

func newGroupModel(w *testkit.World, name string) *groupModel {
	return &groupModel{w: w, name: name, owners: map[ownership]string{}, fenced: map[string]bool{}}
}

func (g *groupModel) now() int {
	g.clock++
	return g.clock
}

func (g *groupModel) noteJoin(who *groupspb.Caller) { g.generation = max(g.generation, who.Generation) }

func (g *groupModel) noteFenced(member string) { g.fenced[member] = true }

// noteAssignment takes all processes of a static member for one owner, because the next inherits the assignment.
func (g *groupModel) noteAssignment(who *groupspb.Caller, partitions []byte) {
	owner := cmp.Or(who.Instance, who.Member)
	for _, p := range partitions {
		key := ownership{who.Generation, p}
		g.owners[key] = cmp.Or(g.owners[key], owner)
		g.w.Require(oneOwner, g.owners[key] == owner, "%s: %s and %s own partition %d in generation %d", g.name, g.owners[key], owner, p, who.Generation)
	}
}

func (g *groupModel) commit(ctx context.Context, via *kafkagroups.Client, who *groupspb.Caller, partition byte) error {
	c, offset := &commit{partition: partition, began: g.now()}, int64(len(g.commits))
	g.commits = append(g.commits, c)
	isFenced := who.Generation < g.generation || g.fenced[who.Member]
	err := via.Commit(ctx, g.name, who, offsetsAt(int32(partition), offset))
	if err == nil {
		c.acknowledged = g.now()
	}
	_, c.isRefused = errors.AsType[kafkagroups.Code](err)
	if errors.Is(err, kafkagroups.Fenced) || errors.Is(err, kafkagroups.UnknownMember) {
		g.noteFenced(who.Member)
	}
	g.w.Sometimes("groups: a fenced member tries to commit", isFenced)
	g.w.Sometimes("groups: the outcome of a commit is unknown", err != nil && !c.isRefused)
	g.w.Require(fencedCommits, !isFenced || err != nil, "%s: %v has committed in generation %d", g.name, who, g.generation)
	return err
}

// read checks that no offset is older than a commit which was acknowledged before the read began. A commit whose outcome
// is unknown may take effect at any later time.
func (g *groupModel) read(ctx context.Context, via *kafkagroups.Client) error {
	began, stored := g.now(), map[byte]*commit{}
	err := via.Offsets(ctx, g.name, nil, func(t *groupspb.TopicOffsets) error {
		for _, o := range t.Offsets {
			stored[byte(o.Partition)] = g.commits[o.Offset]
		}
		return nil
	})
	if err != nil {
		return err
	}
	for offset, c := range g.commits {
		found := stored[c.partition]
		g.w.Require(fencedCommits, found != c || !c.isRefused, "%s: the refused offset %d is stored", g.name, offset)
		if c.acknowledged != 0 && c.acknowledged < began {
			isLost := found == nil || found.acknowledged != 0 && found.acknowledged < c.began
			g.w.Require(commitsStay, !isLost, "%s: partition %d has %+v, but offset %d was acknowledged: %+v", g.name, c.partition, found, offset, c)
		}
	}
	return nil
}

// settled returns nil once the living members share all partitions in one generation. They then stop.
func (g *groupModel) settled() error {
	if g.isSettled {
		return nil
	}
	living := slices.DeleteFunc(slices.Clone(g.members), func(m *member) bool { return m.isGone })
	if len(living) == 0 {
		g.start("")
		return fmt.Errorf("%s has no member", g.name)
	}
	owned := 0
	for _, m := range living {
		if !m.hasRead || m.who.Generation != g.generation {
			return fmt.Errorf("%s: %v doesn't consume in generation %d", g.name, m.who, g.generation)
		}
		owned += len(m.owned)
	}
	if owned != worldPartitions {
		return fmt.Errorf("%s: the living members own %d partitions", g.name, owned)
	}
	g.isSettled = true
	g.silence.watch(g.w, g.name, worldSession, worldSession)
	return nil
}
