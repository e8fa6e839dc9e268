package ledgerclient

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/dispatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/ledgerkind"
)

const (
	// maxCachedBlocks covers four million transactions with about 1.5 MiB.
	maxCachedBlocks = 4096
	// One request asks for at most so many blocks, or reports so many lost runs.
	blocksPerRequest, sightingsPerRequest = 256, 4096
)

// history names one life of the ledger. A restore changes the cluster, and a repair the group.
type history struct {
	cluster     string
	kind, group uint64
}

func (c *Client) history() history {
	table := c.view.Table()
	return history{table.Cluster, table.State.Kind(ledger.KindName).GetId(), table.State.KindPartition(ledger.KindName, 0).GetGroupId()}
}

// cache has committed and aborted numbers, which stay so within one history. It never has lost ones, because an operator may
// reveal them. If it outlived a repair, this node would show records that the others hide.
type cache struct {
	mu      sync.Mutex
	history history
	blocks  map[uint64]*ledgerkind.Block
}

// enter forgets what belongs to another history. The caller holds mu.
func (k *cache) enter(h history) {
	if k.blocks == nil || k.history != h {
		k.history, k.blocks = h, map[uint64]*ledgerkind.Block{}
	}
}

// fill sets the fate of each run that is known to be decided, and Open for the others. It returns the blocks of those.
func (k *cache) fill(h history, runs []ledger.Run) (missing []uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.enter(h)
	for i := range runs {
		r := &runs[i]
		index := r.Number / ledgerkind.BlockSize
		r.Fate = k.blocks[index].FateOf(r.Number)
		if r.Fate == ledger.Committed || r.Fate == ledger.Aborted {
			continue
		}
		r.Fate = ledger.Open
		if len(missing) == 0 || missing[len(missing)-1] != index {
			missing = append(missing, index)
		}
	}
	slices.Sort(missing)
	return slices.Compact(missing)
}

// learn adds decided numbers of a block. h is the history from before they were asked for.
func (k *cache) learn(h history, index uint64, committed, aborted ledgerkind.Bitmap) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.blocks == nil || k.history != h {
		return
	}
	block := k.blocks[index]
	if block == nil {
		if len(k.blocks) >= maxCachedBlocks {
			clear(k.blocks)
		}
		block = &ledgerkind.Block{Committed: make([]byte, ledgerkind.BlockSize/8), Aborted: make([]byte, ledgerkind.BlockSize/8)}
		k.blocks[index] = block
	}
	ledgerkind.Bitmap(block.Committed).Merge(committed)
	ledgerkind.Bitmap(block.Aborted).Merge(aborted)
}

// Resolve sets the fates of some runs of a log, which are in the order of their offsets. It asks the ledger only about numbers
// that aren't known to be decided, and learns the fates of their neighbours too. So a reader of a backlog asks about once for a
// thousand transactions.
//
// A run is lost only once the ledger has stored where it is, and only until an operator has decided.
func (c *Client) Resolve(ctx context.Context, log dispatch.Name, runs []ledger.Run) error {
	if err := c.readFates(ctx, runs); err != nil {
		return err
	}
	var lost []*ledger.Run
	for i := range runs {
		if runs[i].Fate == ledger.Lost {
			lost = append(lost, &runs[i])
		}
	}
	return c.reportLost(ctx, log, lost)
}

// AreDecided reports whether some transactions are all known to be committed or aborted.
func (c *Client) AreDecided(ctx context.Context, numbers []uint64) bool {
	runs := make([]ledger.Run, len(numbers))
	for i, number := range numbers {
		runs[i].Number = number
	}
	return c.readFates(ctx, runs) == nil && !slices.ContainsFunc(runs, ledger.Run.IsUndecided)
}

// readFates knows nothing of the operator's decisions.
func (c *Client) readFates(ctx context.Context, runs []ledger.Run) error {
	h := c.history()
	missing := c.known.fill(h, runs)
	if len(missing) == 0 {
		return nil
	}
	var blocks []*ledgerkind.Block
	for indexes := range slices.Chunk(missing, blocksPerRequest) {
		answer, err := read[*ledgerkind.Blocks](ctx, c, &ledgerkind.ReadBlocks{Indexes: indexes})
		if err = checkCount(err, len(answer.GetBlocks()), len(indexes)); err != nil {
			return err
		}
		blocks = append(blocks, answer.Blocks...)
	}
	for i, block := range blocks {
		c.known.learn(h, missing[i], block.Committed, block.Aborted)
	}
	for i := range runs {
		r := &runs[i]
		if r.Fate == ledger.Open {
			at, _ := slices.BinarySearch(missing, r.Number/ledgerkind.BlockSize)
			r.Fate = blocks[at].FateOf(r.Number)
		}
	}
	return nil
}

// reportLost tells the ledger of lost runs, and gives them the fates that an operator has decided on.
func (c *Client) reportLost(ctx context.Context, log dispatch.Name, lost []*ledger.Run) error {
	for runs := range slices.Chunk(lost, sightingsPerRequest) {
		report := &ledgerkind.ReportLost{Topic: log.Topic, Partition: log.Partition}
		for _, r := range runs {
			report.Sightings = append(report.Sightings, &ledgerkind.Sighting{Number: r.Number, Offset: r.From})
		}
		answer, err := read[*ledgerkind.Fates](ctx, c, report)
		if err = checkCount(err, len(answer.GetFates()), len(runs)); err != nil {
			return err
		}
		for i, r := range runs {
			r.Fate = answer.Fates[i]
		}
	}
	return nil
}

func checkCount(err error, got, want int) error {
	if err == nil && got != want {
		return fmt.Errorf("%w: the ledger of transactions has given %d answers to %d questions", partition.ErrUnavailable, got, want)
	}
	return err
}
