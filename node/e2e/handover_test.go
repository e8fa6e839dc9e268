//go:build long && unix

package e2e

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

var meterSends = flag.Int("e2e.sends", 1_000_000, "how many messages TestMovesLoseNoMessage sends at least")

// meterCluster runs runMeters.
type meterCluster struct {
	*cluster
	orders string
}

func startMeters(t *testing.T, nodes int) meterCluster {
	c := meterCluster{newCluster(t, nodes), filepath.Join(t.TempDir(), "orders")}
	for _, m := range c.members {
		c.start(m)
	}
	c.ready(c.members...)
	c.rest(c.members...)
	return c
}

func (c meterCluster) start(m *member) {
	m.app = true
	writeFile(c.t, m.config, []byte(m.yaml()))
	m.runProgram(os.Args[0], []string{metersEnvironment + "=" + c.orders}, m.config)
}

func (c meterCluster) order(what string) {
	writeFile(c.t, c.orders, fmt.Appendf(nil, "%s %d", what, time.Now().UnixNano()))
}

func (c meterCluster) lines(prefix string) (all []string) {
	for _, m := range c.members {
		all = append(all, m.log.lines(prefix)...)
	}
	return all
}

// rest ends the sending, and waits until all that the members have sent is handled.
func (c meterCluster) rest(running ...*member) {
	want := len(c.lines("rests ")) + len(running)*meterKeys
	c.order("rest")
	c.until("the senders rest", 5*time.Minute, func(context.Context) error {
		return item{}.is(int64(want-len(c.lines("rests "))), nil)
	})
}

func (c meterCluster) resize(partitions uint32) {
	c.until("the kind is resized", patience, func(ctx context.Context) error {
		_, err := c.clientOf(c.members[0]).UpdateKind(ctx, "meter", client.KindUpdate{Partitions: partitions})
		return err
	})
}

// reported returns the lines with numbers that the processes have printed, in the order of the actors' tokens.
func (c meterCluster) reported(what string) (all []numbers) {
	type line struct {
		token uint64
		numbers
	}
	var lines []line
	for _, text := range c.lines(what + " ") {
		var l line
		if _, err := fmt.Sscanf(text, what+" %d %d %d %d %d", &l.token, &l.sender, &l.key, &l.first, &l.last); err == nil {
			lines = append(lines, l)
		}
	}
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(a.token, b.token) })
	for _, l := range lines {
		all = append(all, l.numbers)
	}
	return all
}

func (c meterCluster) deadLetters() (all []string) {
	files, _ := filepath.Glob(c.orders + ".dead.*")
	for _, file := range files {
		text, err := os.ReadFile(file)
		c.must(err)
		all = slices.AppendSeq(all, strings.Lines(string(text)))
	}
	return all
}

// TestMovesLoseNoMessage isn't parallel, because a busy machine causes elections, which lose mailboxes.
func TestMovesLoseNoMessage(t *testing.T) {
	c := startMeters(t, 5)
	peers := []string{c.members[0].address(), c.members[1].address()}
	c.order("send")
	began := time.Now()
	for round := range 3 {
		for _, m := range c.members {
			t.Logf("node %d stops at %d", m.id, time.Now().Unix())
			m.stop()
			m.peers = peers
			c.start(m)
			c.ready(m)
		}
		if round < 2 {
			added := c.add(6 + round)
			added.peers = peers
			c.start(added)
			c.ready(added)
			c.resize([]uint32{24, 6}[round])
		}
	}
	c.until("all messages are sent", 10*time.Minute, func(context.Context) error {
		return item{}.is(int64(max(*meterSends-1000*len(c.lines("a thousand more")), 0)), nil)
	})
	c.rest(c.members...)
	for _, m := range c.members {
		m.stop()
	}

	next, split := map[[2]int]int{}, 0
	for _, run := range c.reported("handled") {
		if run.first%meterWindow != 1 { // two actors have shared a window, so its rest was in a mailbox that moved
			split++
		}
		if last := next[[2]int{run.sender, run.key}]; run.first != last+1 {
			t.Errorf("%+v was handled after %d", run, last)
		}
		next[[2]int{run.sender, run.key}] = run.last
	}
	total := 0
	for _, sent := range c.reported("sent") {
		if total += sent.last; next[[2]int{sent.sender, sent.key}] != sent.last {
			t.Errorf("of %+v, the last one handled is %d", sent, next[[2]int{sent.sender, sent.key}])
		}
	}
	if failures := append(c.deadLetters(), c.lines("request failed")...); len(failures) > 0 {
		t.Errorf("%d dead letters and failed requests, such as %s", len(failures), failures[0])
		t.Log(c.lines(`"logger":"ordinary"`))
	}
	if total < *meterSends || split == 0 {
		t.Errorf("%d messages were sent, and %d windows were split", total, split)
	}
	t.Logf("%d messages in %v, with %d windows split by moves", total, time.Since(began), split)
	c.noPanics()
}

// TestStopWithEmptyMailboxes reports how long the Shutdown of each node takes in a rolling restart.
func TestStopWithEmptyMailboxes(t *testing.T) {
	c := startMeters(t, 5)
	peers := []string{c.members[0].address(), c.members[1].address()}
	for _, m := range c.members {
		m.stop()
		m.peers = peers
		c.start(m)
		c.ready(m)
		c.rest(c.members...) // the actors of all keys answer again
	}
	if owned := len(c.lines("owns ")); owned < 2*meterKeys {
		t.Errorf("keys have got an actor only %d times, so some haven't moved", owned)
	}
	if dead := c.deadLetters(); len(dead) > 0 {
		t.Errorf("%d dead letters, such as %s", len(dead), dead[0])
	}
	t.Log(c.lines("shutdown took"))
	c.noPanics()
}

func TestFloodAndKillLeaveNoMessageUnreported(t *testing.T) {
	c := startMeters(t, 5)
	c.order("flood")
	c.until("the flood has begun", patience, func(context.Context) error {
		return item{}.is(int64(max(100-len(c.lines("a thousand more")), 0)), nil)
	})
	members := slices.SortedFunc(slices.Values(c.members), func(a, b *member) int {
		return len(a.log.lines("owns ")) - len(b.log.lines("owns "))
	})
	victim, others := members[4], members[:4]
	victim.signal(syscall.SIGKILL)
	victim.wait(patience)
	c.rest(others...)
	for _, m := range others {
		m.stop()
	}

	wasOnVictim := map[int]bool{}
	for _, line := range victim.log.lines("owns ") {
		var token, key int
		_, _ = fmt.Sscanf(line, "owns %d %d", &token, &key)
		wasOnVictim[key] = true
	}
	known := map[numbers]bool{}
	for _, run := range c.reported("handled") {
		for number := run.first; number <= run.last; number++ {
			n := numbers{run.sender, run.key, number, number}
			if known[n] {
				t.Fatalf("%+v was handled twice", n)
			}
			known[n] = true
		}
	}
	handled, dead := len(known), c.deadLetters()
	for _, line := range dead {
		known[parseNumbers(line)] = true
	}
	lost := 0
	for _, sent := range c.reported("sent") {
		for number := 1; number <= sent.last; number++ {
			if n := (numbers{sent.sender, sent.key, number, number}); !known[n] && !wasOnVictim[n.key] {
				t.Fatalf("%+v is neither handled nor a dead letter", n)
			} else if !known[n] {
				lost++
			}
		}
	}
	if handled == 0 || len(dead) == 0 || len(wasOnVictim) == meterKeys {
		t.Errorf("the test has shown nothing: %d keys were on the killed node", len(wasOnVictim))
	}
	t.Logf("%d handled, %d dead letters, %d on the killed node", handled, len(dead), lost)
}

func TestBlockedActorIsReportedAndLeftBehind(t *testing.T) {
	t.Parallel()
	c := startMeters(t, 3)
	c.order("block")
	c.until("the status reports the actor", patience, func(context.Context) error {
		for _, f := range c.status(c.members[0]).Diagnosis.Findings {
			if f.Cause == client.CauseActorBlocked {
				return nil
			}
		}
		return fmt.Errorf("%d actors block", len(c.lines("blocks")))
	})
	for _, m := range c.members {
		if len(m.log.lines("blocks")) > 0 {
			m.stop() // it fails unless the process ends by itself
			return
		}
	}
	t.Error("no actor blocks")
}
