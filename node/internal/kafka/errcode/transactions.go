package errcode

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
)

// firstWithFenced has the first version of each request whose clients know PRODUCER_FENCED (KIP-588), and firstWithAbortable
// those that know TRANSACTION_ABORTABLE (KIP-890).
var (
	firstWithFenced    = map[kmsg.Key]int16{kmsg.InitProducerID: 4, kmsg.AddPartitionsToTxn: 2, kmsg.AddOffsetsToTxn: 2, kmsg.EndTxn: 2}
	firstWithAbortable = map[kmsg.Key]int16{kmsg.Produce: 11, kmsg.TxnOffsetCommit: 4, kmsg.EndTxn: 4}
)

// FromLedger gives an error of the ledger the code that Kafka has for it in one version of a request. It returns nil for nil,
// and an error that already has a code as it is.
func FromLedger(err error, key kmsg.Key, version int16) error {
	if _, hasCode := errors.AsType[*kerr.Error](err); hasCode || err == nil {
		return err
	}
	refusal, isRefusal := errors.AsType[ledger.Refusal](err)
	switch {
	case isRefusal:
		return Refuse(codeOfRefusal(refusal, key, version), "%v", err)
	case errors.Is(err, partition.ErrTooLarge):
		return Refuse(codeOfRefusal(ledger.TooLarge, key, version), "%v", ledger.TooLarge)
	case key == kmsg.Produce: // no batch has been sent to a log, whatever the ledger has done
		return Refuse(kerr.NotEnoughReplicas, "%v", err)
	}
	// All clients repeat their requests after this code, which is safe even if the outcome is unknown.
	return Refuse(kerr.NotCoordinator, "%v", err)
}

func codeOfRefusal(refusal ledger.Refusal, key kmsg.Key, version int16) *kerr.Error {
	isSince := func(firsts map[kmsg.Key]int16) bool {
		first, isKnown := firsts[key]
		return isKnown && version >= first
	}
	switch refusal {
	case ledger.Fenced, ledger.Expired:
		// Kafka 4.4 answers the commit of an expired transaction with INVALID_TXN_STATE, which ends a Streams app (KAFKA-20785).
		if isSince(firstWithFenced) {
			return kerr.ProducerFenced
		}
		return kerr.InvalidProducerEpoch
	case ledger.UnknownProducer:
		return kerr.InvalidProducerIDMapping
	case ledger.WrongState, ledger.Doomed:
		if isSince(firstWithAbortable) && (key != kmsg.EndTxn || refusal == ledger.Doomed) {
			return kerr.TransactionAbortable
		}
		return kerr.InvalidTxnState
	case ledger.TooLarge:
		if key == kmsg.TxnOffsetCommit {
			return kerr.InvalidCommitOffsetSize
		}
		return kerr.PolicyViolation
	case ledger.TooManyIDs, ledger.TooManyOpen:
		return kerr.PolicyViolation
	case ledger.ReceiverFull: // it ends with the group's other transactions, and clients wait after this code
		return kerr.CoordinatorLoadInProgress
	default:
		return kerr.InvalidRequest
	}
}
