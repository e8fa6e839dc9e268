package crashes

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
)

// machine is the clock and the file of one node.
type machine struct {
	actors.Env
	*Guard
	now      time.Duration
	contents []byte
	boots    int
	memory   uint64
	writes   int
	broken   bool
}

func newMachine() *machine {
	m := &machine{}
	m.restart()
	return m
}

func (m *machine) Boot() time.Duration      { return m.now }
func (m *machine) Memory() uint64           { return m.memory }
func (m *machine) BootID() string           { return fmt.Sprint(m.boots) }
func (m *machine) ReadAll() ([]byte, error) { return m.contents, nil }

func (m *machine) Clear() error {
	m.contents = nil
	return nil
}

func (m *machine) WriteAt(b []byte, offset int64) (int, error) {
	if m.broken {
		return 0, errors.New("no space left")
	}
	m.writes++
	m.contents = append(m.contents, make([]byte, max(int(offset)+len(b)-len(m.contents), 0))...)
	return copy(m.contents[offset:], b), nil
}

// restart begins a process. The last one has died, unless it has closed its guard.
func (m *machine) restart() {
	m.Guard = Open(Config{Env: m, Log: zap.NewNop(), Metrics: actors.NoMetrics, File: m})
}

func (m *machine) pass(d time.Duration) {
	for end := m.now + d; m.now < end; {
		m.now += TickEvery
		m.Tick()
	}
}

// begin waits for as long as the guard says.
func (m *machine) begin(p Piece) (*Run, Verdict) {
	for {
		if run, verdict := m.Begin(p); verdict != Wait {
			return run, verdict
		}
		m.pass(AskAgain)
	}
}

func attempt(id int) Piece { return Piece{Sort: Attempt, Kind: "k", Key: fmt.Sprint(id)} }
func turn(id int) Piece    { return Piece{Sort: Turn, Kind: "k", Key: fmt.Sprint(id), Type: "t"} }

// deathsOf returns how many processes die in a life before the piece that it returns is set aside.
func (m *machine) deathsOf(limit int, life func() Verdict) int {
	for deaths := range limit {
		if life() != Proceed {
			return deaths
		}
		m.restart()
	}
	return limit
}

func TestNormalPathWritesNothing(t *testing.T) {
	m := newMachine()
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	m.restart()
	m.Watch()
	before := m.writes
	for _, p := range []Piece{turn(1), attempt(1)} {
		if run, verdict := m.Begin(p); run != nil || verdict != Proceed {
			t.Errorf("got %v and %v", run, verdict)
		}
	}
	if m.writes != before || m.Alert() || m.ScreensTurns() || m.Announcement(MaxAnnounced) != "" {
		t.Errorf("a node that has stopped cleanly is alert, or has written %d times", m.writes-before)
	}
}

func TestOneKillIsForgotten(t *testing.T) {
	m := newMachine()
	m.restart()
	m.pass(watchFor)
	if !m.Alert() || m.ScreensTurns() {
		t.Error("want notes of attempts, but no longer of turns")
	}
	m.pass(alertFor)
	if m.Alert() || m.Announcement(MaxAnnounced) != "" {
		t.Error("the node is still alert")
	}
}

func TestDeathsUntilSetAside(t *testing.T) {
	const never = 40
	for name, c := range map[string]struct {
		piece Piece
		then  func(m *machine, run *Run, life int) // until the process dies
		want  int
	}{
		"a turn":                       {turn(1), func(*machine, *Run, int) {}, 6},
		"the goroutine of a turn":      {turn(1), func(_ *machine, run *Run, _ int) { run.Return() }, 6},
		"an attempt":                   {attempt(1), func(*machine, *Run, int) {}, 6},
		"running out of memory":        {attempt(1), func(m *machine, _ *Run, _ int) { m.memory = 1 << 30; m.pass(3 * time.Second); m.memory = 0 }, 6},
		"an exit after a minute":       {attempt(1), func(m *machine, _ *Run, _ int) { m.pass(time.Minute) }, 20},
		"power failures":               {attempt(1), func(m *machine, _ *Run, _ int) { m.boots++ }, never},
		"kills after its commit":       {turn(1), func(_ *machine, run *Run, _ int) { run.Acquit() }, never},
		"crashes of one turn a life":   {attempt(1), func(m *machine, _ *Run, life int) { m.Begin(turn(life)) }, never},
		"a file that can't be written": {turn(1), func(m *machine, run *Run, _ int) { m.broken = true; run.Acquit(); m.broken = false }, never},
	} {
		m, life := newMachine(), 0
		got := m.deathsOf(never, func() Verdict {
			life++
			run, verdict := m.begin(c.piece)
			if verdict == Proceed {
				c.then(m, run, life)
			}
			return verdict
		})
		if got != c.want {
			t.Errorf("%s: set aside after %d deaths, want %d", name, got, c.want)
		}
	}
}

func TestOnlyADeathAtTheStartOfATurnIsProof(t *testing.T) {
	outOfMemory := func(m *machine, _ *Run) { m.memory = 1 << 30; m.pass(2 * time.Second); m.memory = 0 }
	for name, c := range map[string]struct {
		piece Piece
		then  func(*machine, *Run)
		want  Verdict
	}{
		"a turn":                   {turn(1), func(*machine, *Run) {}, SetAside},
		"a turn that has returned": {turn(1), func(_ *machine, run *Run) { run.Return() }, Suspected},
		"a slow turn":              {turn(1), outOfMemory, Suspected},
		"an attempt that sleeps":   {attempt(1), outOfMemory, Suspected},
	} {
		m := newMachine()
		for range 6 {
			run, _ := m.begin(c.piece)
			c.then(m, run)
			m.restart()
		}
		m.restart() // the verdict comes from the file
		if _, got := m.begin(c.piece); got != c.want {
			t.Errorf("%s gets the verdict %v, want %v", name, got, c.want)
		}
	}
}

func TestOutlivingAcquits(t *testing.T) {
	m := newMachine()
	m.deathsOf(5, func() Verdict { _, verdict := m.begin(attempt(1)); return verdict })
	run, _ := m.begin(attempt(1))
	if _, verdict := m.Begin(attempt(2)); !run.OnTrial() || verdict != Wait || m.Tick().Suspect.Key != "1" {
		t.Fatalf("another attempt gets %v during a trial", verdict)
	}
	m.pass(time.Second)
	if _, verdict := m.Begin(attempt(2)); verdict != Proceed || m.Tick() != (Status{}) {
		t.Errorf("another attempt gets %v after the trial", verdict)
	}
	m.restart()
	if run, verdict := m.begin(attempt(1)); verdict != Proceed || run.OnTrial() {
		t.Errorf("after one more kill the attempt gets %v, or is a suspect", verdict)
	}
}

// The innocent attempts never end, and begin before and after the guilty one.
func TestGuiltyAttemptIsFoundAmongMany(t *testing.T) {
	for count, most := range map[int]int{10: 6, 4096: 9} {
		m, guilty := newMachine(), count/2
		deaths := m.deathsOf(20, func() Verdict {
			began, waiting := m.now, map[int]bool{}
			for id := range count {
				waiting[id] = true
			}
			for waiting[guilty] {
				for id := range count {
					if !waiting[id] {
						continue
					}
					_, verdict := m.Begin(attempt(id))
					if waiting[id] = verdict == Wait; verdict == Suspected {
						if id != guilty {
							t.Fatalf("attempt %d is set aside", id)
						}
						return SetAside
					}
				}
				m.pass(AskAgain)
			}
			if m.now-began > time.Minute {
				t.Errorf("the trials of %d attempts have taken %v", count, m.now-began)
			}
			return Proceed
		})
		if deaths > most {
			t.Errorf("%d deaths among %d attempts, want at most %d", deaths, count, most)
		}
	}
}

func TestTrialHoldsTurnsThatHaveObscuredIt(t *testing.T) {
	m, life := newMachine(), 0
	deaths := m.deathsOf(20, func() Verdict {
		_, verdict := m.begin(attempt(1))
		if life++; !m.HoldsTurns() {
			m.Begin(turn(life))
		}
		return verdict
	})
	if deaths != 7 {
		t.Errorf("set aside after %d deaths, want 7", deaths)
	}
}

func TestNodesAddUpAndAcquit(t *testing.T) {
	nodes, generation := []*machine{newMachine(), newMachine(), newMachine()}, []uint64{0, 0, 0}
	gossip := func() {
		for from, a := range nodes {
			for to, b := range nodes {
				if from != to {
					b.Hear(uint64(from), generation[from], a.Announcement(MaxAnnounced))
				}
			}
		}
	}
	die := func(p Piece, times int) {
		for i := range times {
			if _, verdict := nodes[i%3].begin(p); verdict != Proceed {
				t.Fatalf("life %d gets %v", i, verdict)
			}
			nodes[i%3].restart()
			generation[i%3]++
			gossip()
		}
	}
	die(turn(1), 6)
	die(turn(2), 4)
	run, _ := nodes[2].begin(turn(2))
	run.Acquit()
	gossip()
	for i, m := range nodes {
		_, guilty := m.begin(turn(1))
		if run, innocent := m.begin(turn(2)); guilty != SetAside || innocent != Proceed || run.OnTrial() {
			t.Errorf("node %d has the verdicts %v and %v, or still suspects the second turn", i, guilty, innocent)
		}
	}
}

func FuzzNotesAndAnnouncements(f *testing.F) {
	m := newMachine()
	m.deathsOf(4, func() Verdict { _, verdict := m.begin(attempt(1)); return verdict })
	m.begin(turn(1))
	f.Add(m.contents, m.Announcement(MaxAnnounced))
	f.Fuzz(func(t *testing.T, contents []byte, announcement string) {
		m := &machine{contents: contents}
		m.restart()
		m.Hear(2, 1, announcement)
		m.Begin(attempt(1))
		m.Begin(turn(1))
		m.pass(time.Second)
		if got := m.Announcement(MaxAnnounced); len(got) > 2*MaxAnnounced*entryBytes {
			t.Errorf("the announcement has %d bytes", len(got))
		}
	})
}
