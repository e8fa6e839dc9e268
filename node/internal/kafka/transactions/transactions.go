// Package transactions translates the requests of Kafka's transaction coordinator into those of the ledger, which any node can
// reach. So every broker can act as the coordinator of every id. A transaction's records go through package produce, and its
// offsets through package groups.
package transactions

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const (
	// ledgerTimeout is enough for a failover. After it, the client had better try another node.
	ledgerTimeout = 5 * time.Second
	// toolsTimeout is for requests that read many pages of the ledger, or a log. It is below the clients' 30 seconds.
	toolsTimeout = 25 * time.Second
)

// Handlers answers the requests about transactions.
type Handlers struct {
	Brokers *cluster.Brokers
	Topics  *cluster.Topics
	Ledger  ledger.Client
	// Logs is only asked where open transactions begin.
	Logs *topiclog.Client
}

func identityOf(producer int64, epoch int16) *ledger.Identity {
	return &ledger.Identity{Producer: producer, Epoch: int32(epoch)}
}

// codeOf takes an error of the ledger, or one that has a code already.
func codeOf(c *wire.Call, err error) int16 { return errcode.Of(c.FromLedger(err), nil) }

// InitProducerID serves versions 0 to 5 (KIP-98).
//
// Kafka gives an idempotent producer the next id from a counter, with epoch 0. It does so even if the request names an earlier id.
// A transactional id keeps its producer's id, and gets a higher epoch, which fences its earlier producers and aborts their
// transaction. A producer that names its present epoch gets a new one only if nobody has fenced it (KIP-360). Tools use the
// request to end a transaction by force.
//
// We draw an idempotent producer's id at random, because a counter would repeat itself after a restore. An open transaction is
// aborted at once, where Kafka answers CONCURRENT_TRANSACTIONS until it has written the markers. A timeout may be an hour.
func (h *Handlers) InitProducerID(c *wire.Call, r *kmsg.InitProducerIDRequest, out *kmsg.InitProducerIDResponse) {
	switch {
	case r.TransactionalID != nil:
		who, err := h.initTransactions(c, r)
		out.ErrorCode, out.ProducerID, out.ProducerEpoch = codeOf(c, err), -1, -1
		if err == nil {
			out.ProducerID, out.ProducerEpoch = who.Producer, int16(who.Epoch)
		}
	case c.Principal.Role == "":
		out.ErrorCode = errcode.Of(c.Forbid(kerr.ClusterAuthorizationFailed, ""), nil)
	default:
		var id [8]byte
		_, _ = rand.Read(id[:]) // it never fails
		out.ProducerID = int64(binary.BigEndian.Uint64(id[:]) >> 1)
	}
}

// FencesNobody reports whether an InitProducerID is harmless if it comes late. One with a transactional id would fence the
// producer that has since repeated it through another node.
func FencesNobody(r kmsg.Request) bool { return r.(*kmsg.InitProducerIDRequest).TransactionalID == nil }

func (h *Handlers) initTransactions(c *wire.Call, r *kmsg.InitProducerIDRequest) (*ledger.Identity, error) {
	if err := c.CheckTransactionalID(*r.TransactionalID); err != nil {
		return nil, err
	}
	request := &ledger.Init{Id: *r.TransactionalID, TimeoutMs: int64(r.TransactionTimeoutMillis), User: c.Principal.Name}
	switch {
	case (r.ProducerID == -1) != (r.ProducerEpoch == -1):
		return nil, kerr.InvalidRequest
	case request.TimeoutMs <= 0 || request.TimeoutMs > ledger.MaxTimeout.Milliseconds():
		return nil, kerr.InvalidTransactionTimeout
	case r.ProducerID != -1:
		request.Current = identityOf(r.ProducerID, r.ProducerEpoch)
	}
	ctx, cancel := c.ForLedger(ledgerTimeout)
	defer cancel()
	answer, err := h.Ledger.Init(ctx, request)
	return answer.GetIdentity(), err
}

// AddPartitionsToTxn serves versions 0 to 3 (KIP-98).
//
// Kafka adds partitions to the producer's transaction, and begins one if none is open. If any partition is unknown or forbidden,
// it adds none, and the others get OPERATION_NOT_ATTEMPTED.
//
// We add their whole topics, because no partition needs a marker.
func (h *Handlers) AddPartitionsToTxn(c *wire.Call, r *kmsg.AddPartitionsToTxnRequest, out *kmsg.AddPartitionsToTxnResponse) {
	ctx, cancel := c.ForLedger(ledgerTimeout)
	defer cancel()
	join := &ledger.Join{Id: r.TransactionalID, Identity: identityOf(r.ProducerID, r.ProducerEpoch), MayAdd: true, KeepsEpoch: true}
	err := c.CheckTransactionalID(r.TransactionalID)
	hasRefusal := false
	for _, t := range r.Topics {
		lookup := cluster.Lookup{Topics: h.Topics, Name: t.Topic, Err: err}
		if err == nil {
			lookup.Err = c.CheckProduce(t.Topic)
		}
		answer := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic}
		for _, number := range t.Partitions {
			p := kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: number}
			_, fault := lookup.Find(ctx, number)
			if refusal, isDefinite := errors.AsType[*kerr.Error](fault); isDefinite {
				p.ErrorCode, hasRefusal = refusal.Code, true
			} else if fault != nil { // the metadata's majority hasn't answered
				err = kerr.NotCoordinator
			}
			answer.Partitions = append(answer.Partitions, p)
		}
		out.Topics = append(out.Topics, answer)
		if len(t.Partitions) > 0 {
			join.Topics = append(join.Topics, t.Topic)
		}
	}
	if err == nil && hasRefusal {
		err = kerr.OperationNotAttempted
	}
	if err == nil {
		_, err = h.Ledger.Join(ctx, join)
	}
	code := codeOf(c, err)
	for _, t := range out.Topics {
		for i, p := range t.Partitions {
			t.Partitions[i].ErrorCode = cmp.Or(p.ErrorCode, code)
		}
	}
}

// AddOffsetsToTxn serves versions 0 to 4 (KIP-98).
//
// Kafka adds the group's partition of __consumer_offsets to the producer's transaction, and begins one if none is open.
//
// We add the group itself.
func (h *Handlers) AddOffsetsToTxn(c *wire.Call, r *kmsg.AddOffsetsToTxnRequest, out *kmsg.AddOffsetsToTxnResponse) {
	ctx, cancel := c.ForLedger(ledgerTimeout)
	defer cancel()
	err := c.CheckTransactionalID(r.TransactionalID)
	switch {
	case err != nil:
	case !c.Principal.Role.MayUseGroup(r.Group):
		err = c.Forbid(kerr.GroupAuthorizationFailed, r.Group)
	case !kafkagroups.ValidName(r.Group):
		err = kerr.InvalidGroupID
	default:
		who := identityOf(r.ProducerID, r.ProducerEpoch)
		_, err = h.Ledger.Join(ctx, &ledger.Join{
			Id: r.TransactionalID, Identity: who, MayAdd: true, KeepsEpoch: true, Receiver: kafkagroups.ReceiverOf(r.Group),
		})
	}
	out.ErrorCode = codeOf(c, err)
}

// EndTxn serves versions 0 to 5 (KIP-98).
//
// Kafka answers once it has stored its decision, and then writes a marker into each partition. A client may repeat the request.
// Version 5 gives the producer a new epoch, so that a late copy can't end its next transaction (KIP-890).
//
// Here the decision is all, so records and offsets are visible when the answer leaves, and the next transaction never has to wait.
// A copy that is held up between our nodes can't end a later transaction in any version.
func (h *Handlers) EndTxn(c *wire.Call, r *kmsg.EndTxnRequest, out *kmsg.EndTxnResponse) {
	const firstWithNewEpoch = 5
	ctx, cancel := c.ForLedger(ledgerTimeout)
	defer cancel()
	var next *ledger.Identity
	err := c.CheckTransactionalID(r.TransactionalID)
	if err == nil {
		who := identityOf(r.ProducerID, r.ProducerEpoch)
		next, err = h.Ledger.End(ctx, &ledger.End{Id: r.TransactionalID, Identity: who, Commit: r.Commit, Bump: r.Version >= firstWithNewEpoch})
	}
	out.ErrorCode, out.ProducerID, out.ProducerEpoch = codeOf(c, err), -1, -1
	if err == nil {
		out.ProducerID, out.ProducerEpoch = next.Producer, int16(next.Epoch)
	}
}
