package produce

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/budget"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkatest"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func TestBatchesThatWaitForMemoryHoldNoUnpacker(t *testing.T) {
	zipped := func(value string) []byte {
		return kafkatest.Batch(func(b *kmsg.RecordBatch) {
			b.Attributes = int16(kafkabatch.Gzip)
			b.Records = kafkatest.Packings(b.Records)[0].Packed
		}, value)
	}
	large := strings.Repeat("x", 1_000_000)
	synctest.Test(t, func(t *testing.T) {
		h := handlersWithoutNode()
		stored := make(chan string, 2*records.MaxUnpackers+1)
		produce := func(batch []byte) {
			var a pendingAppend
			if err := h.takeBatch(t.Context(), &a, &cluster.Topic{}, batch); err != nil {
				t.Error(err)
				return
			}
			stored <- string(a.records[0].Data)
		}
		const flood = budget.Batches - budget.Batches/16
		h.Batches.Adjust(flood)
		for range 2 * records.MaxUnpackers {
			go produce(zipped(large))
		}
		synctest.Wait()
		go produce(zipped("quiet"))
		synctest.Wait()
		if len(stored) != 1 || <-stored != "quiet" {
			t.Error("the quiet client's batch isn't the only one that has passed")
		}
		h.Batches.Adjust(-flood)
		for range 2 * records.MaxUnpackers {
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
