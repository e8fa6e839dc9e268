package kafkagroups

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
)

var HasUserData = hasUserData

// WithLedger makes the client ask a test's ledger.
func (c *Client) WithLedger(l ledger.Client) *Client {
	c.ledger = func(*actor.ActorSystem) ledger.Client { return l }
	return c
}
