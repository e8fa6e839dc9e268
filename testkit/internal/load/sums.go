package load

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/testkit/check"
)

// SumKind is a durable kind whose keys are sums. An Int64Value adds to the sum, a StringValue with a duration adds 1 after that time, by a reminder. The answer is the new sum.
func SumKind(partitions uint32) ringactor.Kind {
	return ringactor.Durable("sum", func(t *ringactor.Turn, sum *wrapperspb.Int64Value, message proto.Message) (proto.Message, error) {
		switch m := message.(type) {
		case *wrapperspb.Int64Value:
			sum.Value += m.GetValue()
		case *wrapperspb.StringValue:
			after, err := time.ParseDuration(m.GetValue())
			if err != nil {
				return nil, err
			}
			t.After(after, wrapperspb.Int64(1))
		default:
			return nil, ringactor.Unhandled(message)
		}
		return sum, nil
	}, ringactor.Partitions(partitions))
}

const (
	sumReminder = 3 * time.Second // the longest time of a reminder
)

// KeyTimeout is how long a client waits for the answer of a key. The deadline of the router is earlier.
const KeyTimeout = 15 * time.Second

// Sums are clients that add to durable sums and read them. For each sum they know what its value can be, so that every answer is checked: requests are linearizable and take effect once.
type Sums struct {
	world   *Cluster
	rand    *rand.Rand
	sums    map[string]*knownSum
	keys    []string
	open    int
	over    bool          // no more requests begin
	quiet   time.Duration // when the last request was open
	reading bool          // the last reads have begun
	Ended   [3]int        // by outcome
	errors  map[string]int
}

// knownSum is what the clients know of a sum. Each addition is of 1, so each has an answer of its own.
type knownSum struct {
	began   int64 // additions that may have taken effect
	certain int64 // additions that were answered
	highest int64 // the highest sum in an answer
	applied int64 // the highest sum that a replica has applied
	final   int64 // the last one that was read at the end
	asked   bool  // the last read is open
	answers map[int64]bool
	history history
}

// StartSums starts clients that add to durable sums and read them, through every node. keys is the number of sums. Every answer is checked, and the sums at the end.
func StartSums(w *Cluster, clients, keys int, perSecond float64) *Sums {
	s := &Sums{world: w, rand: w.SeededRand("sums"), sums: map[string]*knownSum{}, errors: map[string]int{}}
	for i := range keys {
		key := "s" + strconv.Itoa(i)
		s.keys = append(s.keys, key)
		s.sums[key] = &knownSum{answers: map[int64]bool{}}
	}
	for range clients {
		s.later(float64(clients) / perSecond)
	}
	w.Eventually("durable: every sum has all additions, once", 60*time.Second, s.settled)
	return s
}

func (s *Sums) later(mean float64) {
	s.world.After(time.Duration(s.rand.ExpFloat64()*mean*float64(time.Second)), func() {
		if s.over {
			return
		}
		key := s.keys[min(s.rand.IntN(len(s.keys)), s.rand.IntN(len(s.keys)))]
		next := func() { s.later(mean) }
		switch s.rand.IntN(10) {
		case 0:
			s.remind(key, next)
		case 1, 2, 3:
			s.read(key, next)
		default:
			s.add(key, next)
		}
	})
}

func (s *Sums) add(key string, done func()) {
	sum := s.sums[key]
	sum.began++
	before := sum.highest
	s.request(key, wrapperspb.Int64(1), func(v int64, o check.Outcome) {
		switch o {
		case check.Failed:
			sum.began--
		case check.OK:
			sum.certain++
			s.judge(key, "an addition", v, before+1)
			if sum.answers[v] {
				s.world.Fail("durable: once", "two additions to %s were answered with %d\n%s", key, v, sum.history.format(key, forever))
			}
			sum.answers[v] = true
		}
		done()
	})
}

func (s *Sums) read(key string, done func()) {
	before := s.sums[key].highest
	s.request(key, wrapperspb.Int64(0), func(v int64, o check.Outcome) {
		if o == check.OK {
			s.judge(key, "a read", v, before)
		}
		done()
	})
}

func (s *Sums) remind(key string, done func()) {
	sum := s.sums[key]
	sum.began++
	before := sum.highest
	s.request(key, wrapperspb.String(time.Duration(s.rand.Int64N(int64(sumReminder))).String()), func(v int64, o check.Outcome) {
		switch o {
		case check.Failed:
			sum.began--
		case check.OK:
			sum.certain++
			s.judge(key, "a reminder", v, before)
		}
		done()
	})
}

// judge compares an answer with what it can be. least is the highest sum that was answered before the request began.
func (s *Sums) judge(key, what string, v, least int64) {
	sum := s.sums[key]
	if v > sum.applied {
		s.world.Fail("durable: answers after commit", "%s of %s was answered with %d, and no replica has applied more than %d\n%s", what, key, v, sum.applied, sum.history.format(key, forever))
	}
	if v < least || v > sum.began {
		s.world.Fail("durable: linearizable", "%s of %s was answered with %d: it must be at least %d, and %d additions have begun\n%s", what, key, v, least, sum.began, sum.history.format(key, forever))
	}
	sum.highest = max(sum.highest, v)
}

// Observe notes the sums of an entry that a replica has applied.
func (s *Sums) Observe(e *durable.Entry) {
	for _, k := range e.GetKeys() {
		sum := &wrapperspb.Int64Value{}
		if known := s.sums[k.GetKey()]; known != nil && proto.Unmarshal(k.GetState(), sum) == nil {
			known.applied = max(known.applied, sum.GetValue())
		}
	}
}

// request sends a message to a key through a node drawn for it.
func (s *Sums) request(key string, message proto.Message, done func(int64, check.Outcome)) {
	w := s.world
	n := w.anyNode(s.rand)
	if !n.Up() {
		w.After(time.Millisecond, func() { done(0, check.Failed) })
		return
	}
	s.open++
	began := w.Now()
	end := func(res any, err error) {
		s.open--
		sum, err := partition.Reply[*wrapperspb.Int64Value](res, err)
		if err != nil {
			s.errors[err.Error()]++
		}
		outcome := sumOutcome(err)
		s.Ended[outcome]++
		s.sums[key].history.add(w.Now(), "{%v} through n%d since %v: %v, %d", message, n.ID(), began, outcome, sum.GetValue())
		w.checkType(err)
		done(sum.GetValue(), outcome)
	}
	pid := actor.NewPID("ring/sum", key)
	process, ok := n.System().ProcessRegistry.Get(pid)
	if !ok {
		w.After(time.Millisecond, func() { end(&partition.Failed{Code: partition.CodeUnavailable}, nil) })
		return
	}
	n.RequestTo(process, pid, message, KeyTimeout, end)
}

// sumOutcome says what an error means for the effect of a request: only an unknown outcome leaves it open.
func sumOutcome(err error) check.Outcome {
	switch e := (*partition.Error)(nil); {
	case err == nil:
		return check.OK
	case errors.As(err, &e) && e.Code != partition.CodeUnknownOutcome:
		return check.Failed
	}
	return check.Unknown
}

// settled stops the clients, waits for open requests and for the reminders, and reads every sum until it has all additions that were answered.
func (s *Sums) settled() error {
	now := s.world.Now()
	switch {
	case s.reading:
	case !s.over || s.open > 0:
		s.over, s.quiet = true, now
		return fmt.Errorf("%d requests are open; errors so far: %s", s.open, fmt.Sprint(s.errors))
	case now-s.quiet < sumReminder+time.Second:
		return errors.New("reminders may be due")
	}
	s.reading = true
	var missing error
	for _, key := range s.keys {
		sum := s.sums[key]
		if sum.final >= sum.certain {
			continue
		}
		missing = fmt.Errorf("%s is %d, and %d additions were answered; errors so far: %s", key, sum.final, sum.certain, fmt.Sprint(s.errors))
		if sum.asked {
			continue
		}
		sum.asked = true
		s.request(key, wrapperspb.Int64(0), func(v int64, o check.Outcome) {
			sum.asked = false
			if o == check.OK {
				s.judge(key, "the last read", v, sum.highest)
				sum.final = v
			}
		})
	}
	return missing
}
