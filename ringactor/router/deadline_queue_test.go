package router

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

func TestDeadlineQueueAgreesWithASortedSlice(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	timeouts := []time.Duration{DefaultTimeout, DefaultTimeout, DefaultTimeout - time.Second, time.Minute}
	var queue deadlineQueue
	var want []*request
	now := time.Duration(0)
	for number := range uint64(5000) {
		now += time.Duration(random.IntN(2)) * time.Second
		q := &request{number: number, arrived: now, deadline: now + timeouts[random.IntN(len(timeouts))]}
		if len(want) > random.IntN(20) {
			i := random.IntN(len(want))
			q = want[i]
			want = slices.Delete(want, i, i+1)
			queue.remove(q)
			queue.remove(q) // it has no effect
			if queue.contains(q) {
				t.Fatalf("request %d is still there", q.number)
			}
			q.number = number // as for a request that a lock has kept out
		}
		if q.arrived == now || random.IntN(4) == 0 {
			queue.push(q)
			isLater := func(other *request) bool { return other == nil || q.Before(other) }
			want = slices.Insert(want, slices.IndexFunc(append(want, nil), isLater), q)
		}
		if len(queue.all()) != len(want) || queue.first() != append(want, nil)[0] {
			t.Fatalf("step %d: %d of %d requests, or another first one", number, len(queue.all()), len(want))
		}
		if slices.ContainsFunc(want, func(q *request) bool { return !queue.contains(q) }) {
			t.Fatalf("step %d: a request is missing", number)
		}
	}
}
