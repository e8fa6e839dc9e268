package router

import (
	"flag"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	sim "github.com/hupe1980/rivven-cluster/testkit/world"
)

var seeds = flag.Int("router.seeds", 40, "number of worlds in TestDelivery")

// call is one request of the property test, and the process that its answer goes to.
type call struct {
	sender, key string
	number      int
	answers     []any
}

func (c *call) value() string { return fmt.Sprintf("%s/%s/%d", c.sender, c.key, c.number) }

func (c *call) SendUserMessage(_ *actor.PID, message any) {
	c.answers = append(c.answers, actor.UnwrapEnvelopeMessage(message))
}
func (*call) SendSystemMessage(*actor.PID, any) {}
func (*call) Stop(*actor.PID)                   {}

// TestDelivery checks what callers rely on, while messages are lost, late and repeated, leaders change, and handlers refuse some requests at random. The handler may decide differently
// if it sees a request again, so an answer from an old stream would contradict the effects.
func TestDelivery(t *testing.T) {
	outcomes := map[string]int{}
	for seed := range uint64(await.Scale(*seeds/4, *seeds)) {
		runDelivery(t, seed, outcomes)
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
	t.Log(outcomes)
	for _, outcome := range []string{"ok", "CODE_REFUSED", "CODE_UNKNOWN_OUTCOME", "CODE_UNAVAILABLE"} {
		if outcomes[outcome] == 0 {
			t.Errorf("no request ended with %s", outcome)
		}
	}
}

func runDelivery(t *testing.T, seed uint64, outcomes map[string]int) {
	w := newWorld(t, seed, 4, Limits{})
	w.addKind("cart", 7, 2, 3)
	w.publish()
	groups := []*group{w.groups["cart.7.0"], w.groups["cart.7.1"]}
	w.latency = sim.Dist{Min: 100 * time.Microsecond, Tail: time.Duration(w.rand.IntN(20)) * time.Millisecond, Max: time.Second}
	w.loss, w.repetition, w.late = 0.1*w.rand.Float64(), 0.1*w.rand.Float64(), 0.2*w.rand.Float64()
	for _, g := range groups {
		g.refusals = 0.3
		if seed%2 == 1 {
			g.busy = 0.02
		}
		g.delay = sim.Dist{Min: time.Millisecond, Tail: time.Duration(w.rand.IntN(400)) * time.Millisecond}
	}
	var calls []*call
	sent := map[string]int{}
	for range 200 {
		w.disturb(groups[w.rand.IntN(2)])
		for range w.rand.IntN(4) {
			n := w.nodes[w.rand.IntN(4)]
			c := &call{sender: fmt.Sprint("n", n.id), key: fmt.Sprint("k", w.rand.IntN(4))}
			sent[c.sender+c.key]++
			c.number = sent[c.sender+c.key]
			calls = append(calls, c)
			from, _ := n.system.ProcessRegistry.Add(c, fmt.Sprint("call", len(calls)))
			n.system.Root.RequestWithCustomSender(PID("cart", c.key), wrapperspb.String(c.value()), from)
		}
		w.run(time.Duration(w.rand.IntN(200)) * time.Millisecond)
	}
	w.run(DefaultTimeout + time.Second)

	effects := map[string]int{}
	last := map[string]int{}
	for _, g := range groups {
		for _, e := range g.effects {
			effects[e.value]++
			i := strings.LastIndexByte(e.value, '/')
			number, err := strconv.Atoi(e.value[i+1:])
			// A busy server remembers no refusals, so one whose answer was lost may be handled again behind later requests.
			if err != nil || number <= last[e.value[:i]] && g.busy == 0 {
				t.Errorf("%s took effect after number %d (%v)", e.value, last[e.value[:i]], err)
			}
			last[e.value[:i]] = number
		}
	}
	for _, c := range calls {
		outcomes[c.check(t, effects[c.value()])]++
	}
}

// disturb changes a leader or cuts a node off, now and then.
func (w *world) disturb(g *group) {
	switch w.rand.IntN(60) {
	case 0:
		g.elect(nil)
	case 1, 2, 3, 4, 5:
		g.elect(g.replicas[w.rand.IntN(3)])
	case 6:
		w.nodes[w.rand.IntN(4)].cutOff = true
	case 7, 8, 9:
		for _, n := range w.nodes {
			n.cutOff = false
		}
	}
}

// check compares the answer of a call with how often it took effect, and returns its outcome.
func (c *call) check(t *testing.T, effects int) string {
	if len(c.answers) != 1 {
		t.Errorf("%s got %d answers: %v", c.value(), len(c.answers), c.answers)
		return ""
	}
	outcome, want := "ok", effects == 1
	switch m := c.answers[0].(type) {
	case *wrapperspb.StringValue:
		want = want && m.GetValue() == "did "+c.value()
	case *partition.Failed:
		outcome = m.GetCode().String()
		want = effects == 0 || effects == 1 && m.GetCode() == partition.CodeUnknownOutcome
	}
	if !want {
		t.Errorf("%s took effect %d times, and was answered with %v", c.value(), effects, c.answers[0])
	}
	return outcome
}
