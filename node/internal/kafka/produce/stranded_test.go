package produce

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestProducerIsToldOfADoubtfulGapAfterAMinute(t *testing.T) {
	const attempt = 5 * time.Second
	for _, c := range []struct {
		isSame, isInSync bool
		want             time.Duration
	}{{true, true, attempt}, {true, false, gapTimeout}, {false, true, gapTimeout}, {false, false, 0}} {
		stranded, toldAfter := strandedBatches{}, time.Duration(0)
		for passed := time.Duration(0); passed < time.Hour && toldAfter == 0; passed += attempt {
			a, at := &pendingAppend{baseSequence: 7}, partitionStatus{1 + passed, c.isInSync}
			if !c.isSame {
				a.checksum = int32(passed / attempt)
			}
			stranded.judgeRetry(a, at)
			if errors.Is(stranded.recordRefusal(a, lostBatches, at), kerr.OutOfOrderSequenceNumber) {
				toldAfter = passed
			}
		}
		if toldAfter != c.want {
			t.Errorf("%+v: the producer is told after %v", c, toldAfter)
		}
	}
}
