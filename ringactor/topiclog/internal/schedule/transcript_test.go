package schedule

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

var update = flag.Bool("update", false, "write the results into the transcripts in testdata")

// TestTranscripts runs the stories in testdata. Each paragraph has commands of [story.do], and their results after "----".
// Sizes are in KiB, and times in milliseconds.
func TestTranscripts(t *testing.T) {
	files, _ := filepath.Glob(filepath.Join("testdata", "*.txt"))
	if len(files) == 0 {
		t.Fatal("there are no transcripts")
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			s := &story{t: t, now: time.Minute, tickets: map[string]*Ticket{}, random: rand.New(rand.NewPCG(1, 1))}
			s.limiter.Observe(Way{Node: 2}, Path{Window: 256 << 10})
			paragraphs := strings.Split(strings.TrimSpace(strings.ReplaceAll(string(text), "\r", "")), "\n\n")
			for i, want := range paragraphs {
				commands, _, _ := strings.Cut(want, "\n----")
				s.out = []string{commands, "----"}
				for line := range strings.Lines(commands) {
					s.do(strings.Fields(line))
				}
				paragraphs[i] = strings.Join(s.out, "\n")
				if paragraphs[i] != want && !*update {
					t.Fatalf("got\n%s\n\nwant\n%s", paragraphs[i], want)
				}
			}
			if *update {
				if err := os.WriteFile(file, []byte(strings.Join(paragraphs, "\n\n")+"\n"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// story has a link with a scheduler at each end, and a limiter.
type story struct {
	t   *testing.T
	out []string
	now time.Duration

	rate    Rate
	delay   time.Duration
	ends    [2]end
	senders []*sender

	limiter  QueueLimiter
	tickets  map[string]*Ticket
	patience Patience
	random   *rand.Rand
}

type end struct {
	*Scheduler[*sender]
	busyUntil        time.Duration
	frames, receipts []frame
	// Its process runs from awakeAt for run, and then pauses.
	pause, run, awakeAt time.Duration
}

type frame struct {
	Flight
	piece        Piece[*sender]
	at, peerTime time.Duration
}

type sender struct {
	name             string
	floods, isSilent bool
	since            time.Duration
	pattern          Message[*sender]
	arrived          int
}

func (s *story) say(format string, args ...any) { s.out = append(s.out, fmt.Sprintf(format, args...)) }

func (s *story) do(words []string) {
	number := func(i int) int {
		n, err := strconv.Atoi(words[i])
		if err != nil {
			s.t.Fatal(err)
		}
		return n
	}
	ms := func(i int) time.Duration { return time.Duration(number(i)) * time.Millisecond }
	ways := []Way{{Node: 2}}
	switch words[0] {
	case "#":
	case "new":
		s.senders = nil
		for i := range s.ends {
			s.ends[i] = end{Scheduler: New[*sender]()}
		}
	case "link": // MBIT ROUND-TRIP
		s.rate, s.delay = Rate(number(1)*1e6/8), ms(2)/2
	case "send", "flood", "flood-back": // SORT TOPIC PARTITION SIZE [TIMEOUT]
		from := &sender{name: strings.Join(words[1:4], " "), floods: words[0] != "send", since: s.now}
		lane := map[string]Lane{"live": Live, "bulk": Bulk, "fresh": Calls, "old": Calls}[words[1]]
		from.pattern = Message[*sender]{Content: from, Lane: lane, IsOld: words[1] == "old", Topic: words[2], Partition: uint32(number(3)), Size: number(4) << 10}
		if len(words) > 5 {
			from.pattern.Deadline = s.now + ms(5)
		}
		s.senders = append(s.senders, from)
		s.ends[strings.Count(words[0], "back")].Add(new(from.pattern))
	case "pause", "resume":
		s.ends[0].Pause(Live, words[0] == "pause")
	case "run": // TIME
		s.run(ms(1))
	case "append": // TOPIC PARTITION SIZE
		s.append(words[1], words[2], ways, number(3)<<10)
	case "carry": // TOPIC SIZE TIME
		s.now += ms(3)
		s.limiter.Dequeue(ways[0], words[1], number(2)<<10)
		for _, t := range s.limiter.Call(ways[0]) {
			t.Wake()
		}
	case "silence": // TIME
		s.limiter.Observe(ways[0], Path{OwedSince: s.now})
		s.now += ms(1)
	case "wait": // TIME
		s.now += ms(1)
	case "move":
		s.patience.Moved(s.now)
	case "end": // WAITED TOOK
		s.patience.Ended(s.now-ms(2)-ms(1), s.now-ms(2), s.now)
	case "judge": // WAITED TIMEOUT
		s.say("after %s of %s ms, refused: %v", words[1], words[2], s.patience.Refuses(s.now-ms(1), s.now-ms(1)+ms(2), s.now))
	case "throttle": // END PAUSE RUN; the pauses vary fivefold around PAUSE
		s.ends[number(1)].pause, s.ends[number(1)].run = ms(2), ms(3)
	case "stop":
		for _, from := range s.senders {
			from.floods = false
			from.isSilent = true
		}
	case "window":
		s.say("the window has %d KiB", s.ends[0].Path().Window>>10)
	default:
		s.t.Fatalf("unknown command %q", words[0])
	}
}

func (s *story) append(topic, partition string, ways []Way, size int) {
	name := topic + " " + partition
	if s.tickets[name] == nil {
		s.tickets[name] = &Ticket{Topic: topic, Wake: func() { s.say("%s is called", name) }}
	}
	if s.limiter.Room(s.tickets[name], ways, s.now) == 0 {
		s.say("%s waits", name)
		return
	}
	s.limiter.Queue(ways[0], topic, size)
	s.limiter.Leave(s.tickets[name], size)
	s.say("%s is admitted", name)
}

func (s *story) run(d time.Duration) {
	var queues []time.Duration
	for until := s.now + d; s.now < until; s.now += time.Millisecond / 2 {
		s.step(&s.ends[0], &s.ends[1])
		s.step(&s.ends[1], &s.ends[0])
		queues = append(queues, max(s.ends[0].busyUntil-s.now, 0))
	}
	for _, from := range s.senders {
		if from.floods {
			s.say("%s gets %d %%", from.name, (100*s.rate.timeFor(from.arrived)+d/2)/d)
		}
		from.arrived = 0
	}
	slices.Sort(queues)
	s.say("the link's median queue is %d ms", queues[len(queues)/2].Milliseconds())
}

func (s *story) isAwake(e *end) bool {
	if e.pause > 0 && s.now >= e.awakeAt+e.run {
		e.awakeAt = s.now + e.pause/3 + time.Duration(s.random.Int64N(int64(e.pause*4/3)))
	}
	return s.now >= e.awakeAt
}

// step moves one direction on. Its receipts wait in the queue of the other.
func (s *story) step(e, peer *end) {
	for ; s.isAwake(peer) && len(e.frames) > 0 && e.frames[0].at <= s.now; e.frames = e.frames[1:] {
		f := e.frames[0]
		from := f.piece.Of.Content
		from.arrived += f.Size
		if !from.floods && !from.isSilent && f.piece.To == f.piece.Of.Size {
			s.say("%s arrives after %d ms", from.name, (s.now - from.since).Milliseconds())
		}
		f.at, f.peerTime = max(s.now, peer.busyUntil)+s.delay, s.now+time.Hour
		e.receipts = append(e.receipts, f)
	}
	if !s.isAwake(e) {
		return
	}
	for ; len(e.receipts) > 0 && e.receipts[0].at <= s.now; e.receipts = e.receipts[1:] {
		e.Arrived(e.receipts[0].Flight, e.receipts[0].peerTime, s.now)
	}
	for p, ok := e.Next(s.now); ok; p, ok = e.Next(s.now) {
		from := p.Of.Content
		if p.IsLate {
			s.say("%s is dropped", from.name)
			continue
		}
		if from.floods && p.From == 0 {
			e.Add(new(from.pattern))
		}
		e.busyUntil = max(e.busyUntil, s.now) + s.rate.timeFor(p.To-p.From)
		e.frames = append(e.frames, frame{Flight: e.Sent(p.Of.Lane, p.To-p.From, s.now), piece: p, at: e.busyUntil + s.delay})
	}
}
