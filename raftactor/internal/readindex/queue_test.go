package readindex

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// Every read comes out once: answered at an index that was requested after it was added, expired, or cleared.
func TestQueue(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var q Queue[int]
		q.Reset(1)
		var now, applying, committed uint64
		addedAt, open := map[int]uint64{}, map[int]bool{}
		type asked struct {
			context []byte
			index   uint64 // the commit index when it was requested
		}
		var requests []asked
		remove := func(values []int) {
			for _, v := range values {
				if !open[v] {
					t.Fatalf("read %d was returned twice", v)
				}
				delete(open, v)
			}
		}
		answer := func(values []int) {
			remove(values)
			for _, v := range values {
				if addedAt[v] > applying {
					t.Fatalf("read %d was added at commit index %d and is answered at %d", v, addedAt[v], applying)
				}
			}
		}
		for range rapid.IntRange(1, 80).Draw(t, "steps") {
			now++
			switch rapid.IntRange(0, 7).Draw(t, "step") {
			case 0, 1:
				v := len(addedAt)
				addedAt[v], open[v] = committed, true
				q.Add(v, true, now+rapid.Uint64Range(1, 40).Draw(t, "patience"))
			case 2:
				committed += rapid.Uint64Range(0, 3).Draw(t, "commits")
			case 3:
				if q.CanRequest() {
					requests = append(requests, asked{q.Request(now + 5), committed})
				}
			case 4:
				if len(requests) > 0 { // in any order, and more than once
					r := requests[rapid.IntRange(0, len(requests)-1).Draw(t, "request")]
					due, _ := q.Confirm(r.context, r.index, applying)
					answer(due)
				}
			case 5:
				applying = rapid.Uint64Range(applying, committed).Draw(t, "applying")
				answer(q.EntriesApplying(applying))
			case 6:
				remove(q.Expire(now))
			case 7:
				q.RequestAgain()
			}
			if q.Len() != len(open) {
				t.Fatalf("the queue has %d reads, %d are open", q.Len(), len(open))
			}
		}
		remove(q.Clear())
		if len(open) > 0 || q.Len() != 0 {
			t.Fatalf("%d reads are lost", len(open))
		}
	})
}

// A request of an earlier start of the replica confirms nothing.
func TestRequestOfAnEarlierStart(t *testing.T) {
	var q Queue[int]
	q.Reset(1)
	q.Add(1, true, 100)
	early := q.Request(10)
	q.Reset(2)
	q.Add(2, true, 100)
	late := q.Request(10)
	if due, known := q.Confirm(early, 1, 5); known || len(due) > 0 {
		t.Fatalf("%v was confirmed by a request of an earlier start", due)
	}
	if due, known := q.Confirm(late, 1, 5); !known || !slices.Equal(due, []int{2}) {
		t.Fatalf("confirmed %v, want read 2", due)
	}
}

func TestAnswerToAnyAttemptCounts(t *testing.T) {
	const attempts = 100
	for _, answered := range []int{0, 1, attempts - 1} {
		var q Queue[string]
		q.Reset(1)
		q.Add("early", true, 2*attempts)
		var contexts [][]byte
		for now := range uint64(attempts) {
			q.Expire(now)
			if !q.CanRequest() {
				t.Fatalf("the read isn't requested again at %d", now)
			}
			contexts = append(contexts, q.Request(now+1))
		}
		if len(q.requests) != 1 || q.CanRequest() {
			t.Fatalf("%d requests are kept; another is due: %v", len(q.requests), q.CanRequest())
		}
		q.Add("late", true, 2*attempts)
		q.Request(2 * attempts)
		if due, _ := q.Confirm(contexts[answered], 1, 1); !slices.Equal(due, []string{"early"}) {
			t.Errorf("the answer to attempt %d confirms %v, want the early read", answered, due)
		}
	}
}
