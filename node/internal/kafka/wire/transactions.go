package wire

import (
	"context"
	"errors"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
)

var (
	errInvalidID  = errcode.Refuse(kerr.InvalidRequest, "a transactional id has 1 to %d bytes of UTF-8", ledger.MaxIDBytes)
	errReservedID = errcode.Refuse(kerr.TransactionalIDAuthorizationFailed, "transactional ids that begin with %q belong to the cluster's own consumers", ledger.ReservedPrefix)
)

// IsValidTransactionalID reports whether the ledger can have an id.
func IsValidTransactionalID(id string) bool {
	return id != "" && len(id) <= ledger.MaxIDBytes && utf8.ValidString(id)
}

// CheckTransactionalID refuses a client that may not produce with an id.
func (c *Call) CheckTransactionalID(id string) error {
	switch {
	case !c.Principal.Role.MayUseTransactionalID(id):
		return c.Forbid(kerr.TransactionalIDAuthorizationFailed, id)
	case !IsValidTransactionalID(id):
		return errInvalidID
	case strings.HasPrefix(id, ledger.ReservedPrefix):
		return errReservedID
	}
	return nil
}

// MayDescribeTransaction reports whether the client may find an id's coordinator, and see its transaction.
func (c *Call) MayDescribeTransaction(id string) bool {
	return c.Principal.Role.MayUseTransactionalID(id) || c.Principal.Role.Allows(access.ReadOnly)
}

// CheckDescribeTransaction refuses a client that may not do that, and audits the refusal.
func (c *Call) CheckDescribeTransaction(id string) error {
	if !c.MayDescribeTransaction(id) {
		return c.Forbid(kerr.TransactionalIDAuthorizationFailed, id)
	}
	return nil
}

// noteArrival is called when a request's first byte has been read. The reader began to wait for it at since.
//
// The reader stands still while the request before is served, and further ones may queue in the socket meanwhile. So after such
// a stall, all requests count as being as old as the stall, until the reader has had to wait for one.
func (c *Conn) noteArrival(since time.Time) {
	const shortestWait, shortestStall = time.Millisecond, 100 * time.Millisecond
	now := time.Now()
	switch {
	case now.Sub(since) > shortestWait || c.peekedAt.IsZero():
		c.hasBacklog = false
	case since.Sub(c.peekedAt) > shortestStall:
		c.hasBacklog = true
	}
	c.peekedAt = now
	if !c.hasBacklog {
		c.arrivedAt = now
	}
}

// WithArrival tells the ledger's client how old the request may be.
func (c *Call) WithArrival(ctx context.Context) context.Context {
	return ledger.WithWait(ctx, func() time.Duration { return time.Since(c.arrivedAt) })
}

// ForLedger returns the context for a request that changes a transaction.
func (c *Call) ForLedger(timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.WithArrival(c.Ctx), timeout)
}

// FromLedger is [errcode.FromLedger] for this request. It logs a limit that was reached, because most answers have no room for a text.
func (c *Call) FromLedger(err error) error {
	if refusal, ok := errors.AsType[ledger.Refusal](err); ok {
		if refusal == ledger.TooManyIDs || refusal == ledger.TooManyOpen || refusal == ledger.TooLarge || refusal == ledger.ReceiverFull {
			c.server.Meters.Refused(meters.TooLarge, zap.String("remote", c.Remote()), zap.String("request", c.route.Key.Name()), zap.Error(err))
		}
	}
	return errcode.FromLedger(err, c.route.Key, c.Version)
}
