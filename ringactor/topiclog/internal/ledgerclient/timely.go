package ledgerclient

import (
	"context"
	"fmt"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
)

// A request that changes a transaction names a count of its producer's account (ledgerkind/late.go). That must be the count from
// when the request reached this node, because its producer was surely still waiting then. A count that we only read afterwards
// could belong to the producer's next transaction, since that read can be held up too. There are two ways to know:
//
//   - The node had learned the count before the request came. It usually has, from the producer's previous request.
//   - The ledger says that the count is older than the request. It measures that time, and so do we, so no clocks are compared.
//
// Otherwise the request fails. If its producer is still waiting after all, it asks again, and by then the first way applies.

const (
	// ageSlack allows for the ledger's clock, which counts whole milliseconds. No client gives a request up within that time.
	ageSlack = 5 * time.Millisecond
	// maxRounds limits the questions for one request. A second one settles what a slow answer to the first has left in doubt.
	maxRounds = 4
	maxHints  = 2 * ledger.MaxOpen
)

var errLate = fmt.Errorf("%w: the transactional id has had another request since this one was sent", partition.ErrUnavailable)

// A hint has the counts of an id, as this node has known them since some time.
type hint struct {
	// producer tells an id from a forgotten or a lost one of the same name, whose counts were different. It is 0 if it is unknown.
	producer int64
	counts   *ledger.Counts
	since    time.Duration
}

type hints struct {
	mu   sync.Mutex
	byID map[string]hint
}

// before returns counts that were known at a time. Without a hint they are 0, which can't be too high.
func (h *hints) before(at time.Duration, id string, who *ledger.Identity) *ledger.Counts {
	h.mu.Lock()
	defer h.mu.Unlock()
	if known, ok := h.byID[id]; ok && known.since <= at && (who == nil || who.Producer == known.producer) {
		return known.counts
	}
	return &ledger.Counts{}
}

func (h *hints) learn(id string, latest hint) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if known := h.byID[id]; known.producer == latest.producer && proto.Equal(known.counts, latest.counts) {
		return
	}
	if h.byID == nil || len(h.byID) >= maxHints {
		h.byID = map[string]hint{}
	}
	h.byID[id] = latest
}

// A producersRequest is an Init, a Join or an End.
type producersRequest interface {
	proto.Message
	GetId() string
}

// naming returns a copy, because an earlier attempt may still be on its way.
func naming(request producersRequest, seen *ledger.Counts) producersRequest {
	switch m := proto.Clone(request).(type) {
	case *ledger.Init:
		m.Seen = seen
		return m
	case *ledger.Join:
		m.Seen = seen
		return m
	case *ledger.End:
		m.Seen = seen
		return m
	}
	return request
}

// sendTimely is like repeat, and reports whether an attempt may have had an effect. who is nil for an Init.
func (c *Client) sendTimely(ctx context.Context, request producersRequest, who *ledger.Identity,
) (_ proto.Message, mayHaveEffect bool, _ error) {
	env := actors.EnvOf(c.system.Root)
	arrival := env.Boot() - ledger.Waited(ctx)
	request = naming(request, c.hints.before(arrival, request.GetId(), who))
	for range maxRounds {
		sentAt := env.Boot()
		answer, err := c.repeat(ctx, request, &mayHaveEffect)
		c.learnCounts(request.GetId(), who, answer, env.Boot())
		outdated, isOutdated := answer.(*ledger.Outdated)
		if !isOutdated {
			return answer, mayHaveEffect, err
		}
		age := time.Duration(outdated.AgeMs)*time.Millisecond + ageSlack
		if sentAt-age > arrival {
			break
		}
		if env.Boot()-age > arrival {
			continue
		}
		if outdated.Number != 0 {
			return &ledger.Joined{Number: outdated.Number}, mayHaveEffect, nil
		}
		request = naming(request, outdated.Counts)
	}
	return nil, mayHaveEffect, conclude(errLate, mayHaveEffect)
}

func (c *Client) learnCounts(id string, who *ledger.Identity, answer proto.Message, now time.Duration) {
	if started, ok := answer.(*ledger.Initialized); ok {
		who = started.Identity
	}
	if m, ok := answer.(interface{ GetCounts() *ledger.Counts }); ok && m.GetCounts() != nil {
		c.hints.learn(id, hint{producer: who.GetProducer(), counts: m.GetCounts(), since: now})
	}
}
