package protocol

import (
	"testing"
	"time"
)

func TestLatencyBucketsAreAQuarterWide(t *testing.T) {
	for d := 4 * time.Microsecond; d < 30*time.Minute; d += d / 7 {
		if bound := LatencyBound(LatencyBucket(d)); bound <= d || bound > d+d/4 {
			t.Errorf("%v is in the bucket up to %v", d, bound)
		}
	}
}
