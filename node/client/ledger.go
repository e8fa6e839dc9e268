package client

import (
	"context"
	"net/url"
	"strconv"
	"time"
)

// TransactionalIDs is a page of the ids that the ledger of the transactions of logs knows.
type TransactionalIDs struct {
	IDs []TransactionalID `json:"ids"`
	// Next asks for the next page. It is empty on the last one.
	Next string `json:"next,omitempty"`
}

// TransactionalID is the name under which a producer, or a consumer with ExactlyOnce, runs one transaction after the other.
type TransactionalID struct {
	// ID was chosen by the client, and may be any text.
	ID string `json:"id"`
	// TimeoutMillis is how long each of its transactions may stay open.
	TimeoutMillis int64 `json:"timeout_ms"`
	// LastUsed is when it has last begun or ended something.
	LastUsed time.Time `json:"last_used"`
	// Open is nil between two transactions.
	Open *LogTransaction `json:"open,omitempty"`
}

// LogTransaction is an open transaction of logs. Readers of committed records wait at its first record in each partition.
type LogTransaction struct {
	// Number is in each of its records. A team's token doesn't get it, because it counts the transactions of all teams.
	Number uint64 `json:"number,string,omitempty"`
	// AgeMillis is the time since it began, by the ledger's clock.
	AgeMillis int64    `json:"age_ms"`
	Topics    []string `json:"topics"`
	// Groups are the consumer groups of Kafka's clients whose offsets it would commit.
	Groups []string `json:"groups"`
}

// LostTransactions lists records whose transactions the ledger doesn't know, usually because a restore or a repair has taken it
// back in time. They are hidden, and kept, until an operator decides.
type LostTransactions struct {
	// Losses are in the order of their topics. A topic has one for each time that the ledger has gone back.
	Losses []TransactionLoss `json:"losses"`
	// Searching means that the ledger is still reading the logs, so it may find more.
	Searching bool `json:"searching,omitempty"`
	// Next asks for the next page. It is empty on the last one.
	Next string `json:"next,omitempty"`
}

// TransactionLoss says where the lost records of a topic begin.
type TransactionLoss struct {
	Topic   string    `json:"topic"`
	Noticed time.Time `json:"noticed"`
	// Partitions has only those with lost records.
	Partitions []LostPartition `json:"partitions"`
}

// LostPartition has the offset of the first lost record in a partition.
type LostPartition struct {
	Partition uint32 `json:"partition"`
	Offset    uint64 `json:"offset"`
}

// TransactionalIDOptions selects a page of ids.
type TransactionalIDOptions struct {
	// All lists every id, in their order. Otherwise the page has those with an open transaction, the oldest transaction first.
	All bool
	// From is the Next of the previous page.
	From string
}

// LogAbortOptions says what else [Client.AbortLogTransaction] does.
type LogAbortOptions struct {
	// Number, unless it is 0, keeps any other transaction of the id from being aborted.
	Number uint64
	// Forget also removes the id, which then needn't have an open transaction.
	Forget bool
}

// LossDecision settles the lost records of a topic for good.
type LossDecision struct {
	// Reveal treats them as committed, even those that had been aborted. Discard treats them as aborted. Exactly one must be set.
	Reveal  bool `json:"reveal,omitempty"`
	Discard bool `json:"discard,omitempty"`
	// DuringSearch allows the decision while the ledger still searches the logs. It then also covers records that aren't listed yet.
	DuringSearch bool `json:"during_search,omitempty"`
}

// TransactionalIDs returns a page of the open transactions of logs, or of all ids.
func (c *Client) TransactionalIDs(ctx context.Context, o TransactionalIDOptions) (*TransactionalIDs, error) {
	query := url.Values{"all": {strconv.FormatBool(o.All)}, "from": {o.From}}
	return Invoke(ctx, c, Operations.ListTransactionalIDs(), nil, query)
}

// AbortLogTransaction aborts the open transaction of an id, as its timeout would, and returns the id as it was before. It fails
// with [CodeNotFound] if the id is unknown, and with [CodeRefused] if it has no such transaction.
func (c *Client) AbortLogTransaction(ctx context.Context, id string, o LogAbortOptions) (*TransactionalID, error) {
	query := url.Values{"id": {id}}
	if o.Number != 0 {
		query.Set("number", strconv.FormatUint(o.Number, 10))
	}
	if o.Forget {
		query.Set("forget", "true")
	}
	return Invoke(ctx, c, Operations.AbortLogTransaction(), nil, query)
}

// LostTransactions returns a page of the losses that wait for a decision. from is empty, or the Next of the previous page.
func (c *Client) LostTransactions(ctx context.Context, from string) (*LostTransactions, error) {
	return Invoke(ctx, c, Operations.ListLostTransactions(), nil, url.Values{"from": {from}})
}

// DecideLostTransactions settles all losses of a topic, and returns them. It fails with [CodeNotFound] if the topic has none, and
// with [CodeRefused] while the ledger searches the logs.
func (c *Client) DecideLostTransactions(ctx context.Context, topic string, d LossDecision) (*LostTransactions, error) {
	return Invoke(ctx, c, Operations.DecideLostTransactions(), &d, nil, topic)
}
