package kafka

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func TestBatchesThatWaitForMemoryHoldNoUnpacker(t *testing.T) {
	zipped := func(value string) []byte {
		return Batch(func(b *kmsg.RecordBatch) {
			b.Attributes = int16(kafkabatch.Gzip)
			b.Records = packings(b.Records)[0].packed
		}, value)
	}
	large := strings.Repeat("x", 1_000_000)
	synctest.Test(t, func(t *testing.T) {
		h := handlersWithoutNode()
		stored := make(chan string, 2*cap(h.unpackers)+1)
		produce := func(batch []byte) {
			var a appending
			if err := h.takeBatch(t.Context(), &a, &topicInfo{}, batch); err != nil {
				t.Error(err)
				return
			}
			stored <- string(a.records[0].Data)
		}
		const flood = batchesBudget - batchesBudget/16
		h.batches.adjust(flood)
		for range 2 * cap(h.unpackers) {
			go produce(zipped(large))
		}
		synctest.Wait()
		go produce(zipped("quiet"))
		synctest.Wait()
		if len(stored) != 1 || <-stored != "quiet" {
			t.Error("the quiet client's batch isn't the only one that has passed")
		}
		h.batches.adjust(-flood)
		for range 2 * cap(h.unpackers) {
			if got := <-stored; got != large {
				t.Errorf("after its wait, a record has %d bytes", len(got))
			}
		}
	})
}

func TestUnknownOutcomesAndPassingErrorsAreRetriable(t *testing.T) {
	for _, err := range []error{
		partition.ErrBusy, partition.ErrOverBudget, partition.ErrNoLeader, &topiclog.GapError{},
		errors.Join(topiclog.ErrOutOfSequence, partition.ErrInvalid),
		errors.Join(topiclog.ErrUnknownWriter, partition.ErrInvalid, partition.ErrUnknownOutcome),
	} {
		var answer kmsg.ProduceResponseTopicPartition
		setProduceError(&answer, err)
		got := kerr.TypedErrorForCode(answer.ErrorCode)
		if !got.Retriable || errors.Is(err, partition.ErrUnknownOutcome) != (got == kerr.RequestTimedOut) {
			t.Errorf("%v becomes %v", err, got)
		}
	}
}
