package ledgerclient

import (
	"context"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// History names the ledger's present life, and is never 0. A restore and a repair change it, but the ledger's creation doesn't.
// Logs store it.
func (c *Client) History() uint64 {
	h := c.history()
	return (xxhash.Sum64String(h.cluster)+h.group)<<1 | 1
}

// Pending returns what is undecided in each topic.
func (c *Client) Pending(ctx context.Context) (*ledger.Pending, error) {
	p := &ledger.Pending{Open: map[string][]uint64{}}
	switch table := c.view.Table(); {
	case table.Level == 0:
		return nil, fmt.Errorf("%w: this node %s", partition.ErrUnavailable, topicview.NotLoaded)
	case !table.State.UsesTransactions():
		if err := c.confirmAbsence(ctx); err != nil {
			return nil, err
		}
		return p, nil
	}
	for request := (&ledger.List{OnlyOpen: true}); request != nil; {
		page, err := read[*ledger.Listing](ctx, c, request)
		if err != nil {
			return nil, err
		}
		for _, producer := range page.Producers {
			for _, topic := range producer.Open.GetTopics() {
				p.Open[topic] = append(p.Open[topic], producer.Open.Number)
			}
		}
		request = nil
		if page.Next != "" {
			request = &ledger.List{OnlyOpen: true, From: page.Next}
		}
	}
	// The status comes last, so it covers a transaction that the list lacks because a repair has just lost it.
	var err error
	if p.Status, err = read[*ledger.Status](ctx, c, &ledger.GetStatus{}); err != nil {
		return nil, err
	}
	return p, nil
}

// confirmAbsence asks the metadata's majority, because this node's copy may be older than the cluster's first transaction.
func (c *Client) confirmAbsence(ctx context.Context) error {
	query := &nodeview.ReadTopics{Query: &metadata.GetKind{Name: ledger.KindName}, Timeout: c.patience}
	res, _ := c.life.Ask(ctx, c.system.NewLocalPID(actors.NameRing), query, c.patience) // without an answer, res is nil
	if answer, ok := res.(*nodeview.TopicsAnswer[metadata.State]); ok && errors.Is(answer.Err, partition.ErrNotFound) {
		return nil
	}
	return fmt.Errorf("%w: the ledger of transactions may have been created just now", partition.ErrUnavailable)
}
