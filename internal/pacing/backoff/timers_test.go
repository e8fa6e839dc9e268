package backoff

import (
	"slices"
	"testing"
)

func TestTimersExpireInOrderAndOnlyOnce(t *testing.T) {
	var timers Timers[string]
	timers.Set("removed", 1)
	timers.Set("later", 2)
	timers.Set("second", 5)
	timers.Set("first", 4)
	timers.Set("removed", 0)
	timers.Set("later", 9)
	var expired []string
	for key, ok := timers.Expire(8); ok; key, ok = timers.Expire(8) {
		expired = append(expired, key)
	}
	if !slices.Equal(expired, []string{"first", "second"}) || timers.First() != 9 {
		t.Errorf("%v have expired, and the next is at %v", expired, timers.First())
	}
}
