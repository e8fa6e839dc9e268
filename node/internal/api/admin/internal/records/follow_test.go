package records

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// follower asks for one page at a time.
type follower struct {
	t     *testing.T
	logs  *memoryLogs
	query client.RecordQuery
}

func follow(t *testing.T, logs *memoryLogs, q client.RecordQuery) *follower {
	q.WaitMs = 1
	return &follower{t: t, logs: logs, query: q}
}

// gets checks the next page. It is written as its notes, and then the places of its records.
func (f *follower) gets(want string) {
	f.t.Helper()
	page, err := New(f.logs).Read(f.t.Context(), f.t.Context(), f.logs.topic(), &f.query)
	if err != nil {
		f.t.Fatalf("want %q: %v", want, err)
	}
	f.query.Cursor = page.Next
	var words []string
	for _, s := range page.Skipped {
		switch {
		case s.Waiting && s.Unavailable:
			words = append(words, fmt.Sprintf("down:%d/%d", s.Partition, s.From))
		case s.Waiting:
			words = append(words, fmt.Sprintf("open:%d/%d", s.Partition, s.From))
		case s.Replaced:
			words = append(words, fmt.Sprintf("replaced:%d/%d-%d", s.Partition, s.From, s.To))
		default:
			words = append(words, fmt.Sprintf("%+v", s))
		}
	}
	for _, r := range page.Records {
		words = append(words, fmt.Sprintf("%d/%d", r.Partition, r.Offset))
	}
	if got := strings.Join(words, " "); got != want || page.Remaining > page.Total {
		f.t.Fatalf("the page has %q with %d of %d to come, want %q", got, page.Remaining, page.Total, want)
	}
}

// grow appends events until a partition ends at an offset.
func (m *memoryLogs) grow(number, end int) {
	for offset := len(m.events[number]); offset < end; offset++ {
		e := topiclog.Event{Offset: uint64(offset), Time: time.UnixMilli(1000), Data: []byte("new")}
		m.events[number] = append(m.events[number], e)
	}
}

// lose replaces the events of partition 0 from an offset on, so that it has a new end.
func (m *memoryLogs) lose(from, end int) {
	m.lostFrom = new(uint64(from))
	m.events[0] = slices.Clone(m.events[0][:from])
	m.grow(0, end)
}

func TestFollowerGoesBackAfterALoss(t *testing.T) {
	for end, records := range map[int]string{2: "", 3: " 0/2", 4: " 0/2 0/3", 5: " 0/2 0/3 0/4"} {
		for _, start := range []string{"oldest", "end", "newer"} {
			t.Run(fmt.Sprint(start, end), func(t *testing.T) {
				logs := evenLogs(1, 4, 1)
				f := follow(t, logs, client.RecordQuery{From: client.RecordStart(start)})
				switch start {
				case "oldest":
					f.gets("0/0 0/1 0/2 0/3")
				case "end":
					f.gets("")
				default:
					page, err := New(logs).Read(t.Context(), t.Context(), logs.topic(), &client.RecordQuery{})
					if err != nil {
						t.Fatal(err)
					}
					f = follow(t, logs, client.RecordQuery{Cursor: page.Newer})
				}
				logs.lose(2, end)
				f.gets("replaced:0/2-4" + records)
				logs.grow(0, end+1)
				f.gets(fmt.Sprint("0/", end))
			})
		}
	}
}

func TestFollowerThatLagsGoesBackAfterALoss(t *testing.T) {
	logs := evenLogs(1, 9, 1)
	f := follow(t, logs, client.RecordQuery{From: client.FromOldest, Limit: 3})
	f.gets("0/0 0/1 0/2")
	logs.lose(1, 2)
	f.gets("replaced:0/1-3 0/1")
	logs.grow(0, 12) // beyond the end that the follower knew
	f.gets("0/2 0/3 0/4")
}

func TestFollowerTellsOfAPartitionThatIsDown(t *testing.T) {
	logs := evenLogs(2, 1, 1)
	f := follow(t, logs, client.RecordQuery{From: client.FromOldest, Limit: 2})
	f.gets("0/0 1/0")
	logs.down = 0
	logs.grow(0, 2)
	f.gets("down:0/1")
	logs.grow(1, 4)
	f.gets("down:0/1 1/1 1/2")
	f.gets("down:0/1 1/3")
	logs.down = -1
	f.gets("0/1")
}

func TestFollowerThatLagsGoesOnBesideAPartitionThatIsDown(t *testing.T) {
	logs := evenLogs(2, 2, 1)
	f := follow(t, logs, client.RecordQuery{From: client.FromOldest, Limit: 2})
	f.gets("0/0 1/0")
	logs.down = 0
	f.gets("down:0/1 1/1")
	logs.down = -1
	f.gets("0/1")
}

func TestFollowerWaitsBeforeAnUndecidedRecord(t *testing.T) {
	for _, fate := range []ledger.Fate{ledger.Open, ledger.Lost} {
		logs := evenLogs(2, 3, 1)
		logs.runs = []ledger.Run{{From: 1, To: 2, Fate: fate}}
		f := follow(t, logs, client.RecordQuery{From: client.FromOldest, StopAtOpen: true})
		f.gets("open:0/1 0/0 1/0 1/1 1/2")
		f.gets("open:0/1")
		if logs.waits != 1 {
			t.Errorf("%d waits, want 1, or the follower would ask again at once", logs.waits)
		}
		logs.grow(1, 4)
		f.gets("open:0/1 1/3")
		logs.runs[0].Fate = ledger.Committed
		f.gets("0/1 0/2")
	}
}
