package errcode

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
)

// A pause can make a transaction expire before any of its requests. Kafka Streams survives only these two codes.
func TestAnExpiredTransactionFencesItsProducer(t *testing.T) {
	for _, key := range []kmsg.Key{kmsg.Produce, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit, kmsg.EndTxn} {
		for version := range key.Request().MaxVersion() + 1 {
			err := FromLedger(ledger.Expired, key, version)
			if !errors.Is(err, kerr.ProducerFenced) && !errors.Is(err, kerr.InvalidProducerEpoch) {
				t.Errorf("%s %d gets %v", key.Name(), version, kerr.ErrorForCode(Of(err, nil)))
			}
		}
	}
}
