package kafka

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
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
		s := serverWithoutNode(nil)
		stored := make(chan string, 2*unpackers+1)
		produce := func(batch []byte) {
			p := &production{call: &call{server: s, conn: &conn{server: s}, ctx: t.Context()}}
			var a appending
			if err := p.fill(&a, &topicInfo{}, batch); err != nil {
				t.Error(err)
				return
			}
			stored <- string(a.records[0].Data)
		}
		const flood = batchesBudget - batchesBudget/16
		s.batches.adjust(flood)
		for range 2 * unpackers {
			go produce(zipped(large))
		}
		synctest.Wait()
		go produce(zipped("quiet"))
		synctest.Wait()
		if len(stored) != 1 || <-stored != "quiet" {
			t.Error("the quiet client's batch isn't the only one that has passed")
		}
		s.batches.adjust(-flood)
		for range 2 * unpackers {
			if got := <-stored; got != large {
				t.Errorf("after its wait, a record has %d bytes", len(got))
			}
		}
	})
}
