package workflow_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// till is a depot whose services remember their answers by id. The activities in refusing are refused under each new
// id, and those in silent take effect without an answer.
type till struct {
	*depot
	refusing, silent string
	price            int
	answers          map[string]error
}

var tillNames = []string{"Quote", "Charge", "Refund", "Ship", "Reserve", "Release"}

func doAtTill(w *workflow.Run, name string, cents int) workflow.Future[int] {
	return workflow.Do(w, ringactor.DefineActivity[int, int](name), cents)
}

// newTill runs a script such as "+Refund Charge Ship". A plus adds a compensation, "Charge/Refund" gives one to a
// future, and "Quote/" gives it an empty one. Each step after Quote has the quoted price as its input.
func newTill(t *testing.T, script, refusing string) (*till, workflow.Handle[string]) {
	s := &till{depot: &depot{desk: &desk{rig: &rig{t: t}}}, refusing: refusing, price: 10, answers: map[string]error{}}
	s.deploy(script)
	s.flow = workflow.Define("flow", func(w *workflow.Run, in int) (string, error) { return s.body(w, in) }, workflow.Signals(said))
	kind := s.flow.Kind
	for _, name := range tillNames {
		kind = kind.With(ringactor.DefineActivity[int, int](name).Implement(func(_ context.Context, id string, _ int) (int, error) {
			return s.serve(name, id)
		}, ringactor.MaxAttempts(1)))
	}
	s.Harness = ringactor.NewHarness(t, counters.Kind, kind)
	return s, s.start("a", 0)
}

func (s *till) serve(name, id string) (int, error) {
	if _, isKnown := s.answers[id]; !isKnown && strings.Contains(s.refusing, name) {
		s.answers[id] = errNo
	} else if !isKnown {
		s.answers[id], s.done = nil, append(s.done, name)
	}
	if strings.Contains(s.silent, name) {
		return 0, fmt.Errorf("%s doesn't answer", name)
	}
	return s.price, s.answers[id]
}

func (s *till) deploy(script string) {
	s.body = func(w *workflow.Run, _ int) (_ string, err error) {
		cents := 0
		undo := func(names string) {
			for name := range strings.FieldsFuncSeq(names, func(r rune) bool { return r == '&' }) {
				doAtTill(w, name, 0)
			}
		}
		for word := range strings.FieldsSeq(script) {
			switch name, undoing, isPaired := strings.Cut(word, "/"); {
			case word[0] == '+':
				w.Compensate(func() { undo(word[1:]) })
			case word == "approval":
				_, err = said.Receive(w, 0)
			case word == "count":
				_, err = workflow.Call(w, count, "c", 1).Compensate(func(int) { workflow.Call(w, count, "c", -1) }).Get()
			default:
				step := doAtTill(w, name, cents)
				if isPaired {
					step.Compensate(func(int) { undo(undoing) })
				}
				var result int
				if result, err = step.Get(); name == "Quote" {
					cents = result
				}
			}
			if err != nil {
				return "", err
			}
		}
		return "", nil
	}
}

// carelessly names every step that there is.
func carelessly(to string, id workflow.IDChoice) workflow.Rewind {
	return workflow.Rewind{To: to, ID: id, MayRepeat: append(slices.Clone(tillNames), "counter.Count")}
}

// expectReport checks the run's status and the cluster's. An empty text stands for no report.
func (s *till) expectReport(run workflow.Handle[string], want string) {
	s.t.Helper()
	s.Advance(2 * time.Minute)
	if got := s.status(run).CompensationError; (got == nil) != (want == "") || !strings.Contains(fmt.Sprint(got), want) {
		s.t.Errorf("the run reports %v, want %q", got, want)
	}
	s.expectStuck(want)
}

var checkouts = []string{"+Refund Charge Ship", "Charge +Refund Ship", "Charge/Refund Ship"}

func TestASecondChargeGetsASecondRefund(t *testing.T) {
	for _, script := range checkouts {
		s, run := newTill(t, script, "Ship")
		for range 2 {
			s.rewind(run, carelessly("Charge", workflow.NewID))
		}
		s.expect(run, "failed")
		s.refusing = ""
		s.rewind(run, carelessly("Charge", workflow.NewID))
		s.expect(run, "completed")
		s.expectDone("Charge Refund Charge Refund Charge Refund Charge Ship")
		s.expectReport(run, "")
	}
}

func TestARefundCantBeShedWithoutItsCharge(t *testing.T) {
	for _, script := range checkouts {
		s, run := newTill(t, script, "Ship")
		s.refusing = ""
		for _, r := range []workflow.Rewind{{To: "Ship"}, carelessly("Ship", workflow.NewID)} {
			s.expectNoRewind(run, r, "which would stay: rewind to Charge with a new id instead")
		}
		s.expectNoRewind(run, carelessly("Charge", workflow.SameID), "choose a new id")
	}
}

func TestAStepAndItsCompensationStayTogether(t *testing.T) {
	for _, c := range []struct {
		script, refusing, to string
		id                   workflow.IDChoice
		refusal, done        string
	}{
		{"+Refund Charge Ship", "Charge", "Charge", "", "", "Refund Charge Refund"},
		{"Quote Charge/Refund Ship", "Ship", "Quote", workflow.SameID, "", "Quote Charge Refund Charge Refund"},
		{"Quote Charge +Refund Ship", "Ship", "Quote", workflow.NewID, "can't tell whether", ""},
		{"Quote +Refund Charge Ship", "Ship", "Charge", workflow.NewID, "may have undone the activity go.Quote", ""},
		{"Quote +Refund Charge Ship", "Ship", "Quote", workflow.NewID, "can't tell whether", ""},
		{"Quote/ +Refund Charge Ship", "Ship", "Charge", workflow.NewID, "", "Quote Charge Refund Charge Refund"},
		{"Quote/ +Refund Charge Ship", "Ship", "Quote", workflow.SameID, "choose a new id", ""},
		{"Reserve +Release Charge Ship", "Ship", "Reserve", workflow.NewID, "can't tell whether", ""},
		{"+Release Reserve +Refund Charge Ship", "Ship", "Charge", workflow.NewID, "rewind to Reserve with a new id", ""},
		{"+Release Reserve +Refund Charge Ship", "Ship", "Reserve", workflow.NewID, "", "Reserve Charge Refund Release Reserve Charge Refund Release"},
		{"Reserve +Release Charge +Refund Ship", "Ship", "Reserve", workflow.NewID, "", "Reserve Charge Refund Release Reserve Charge Refund Release"},
		{"+Release Quote Charge +Refund Ship", "Ship", "Quote", workflow.NewID, "can't tell whether", ""},
		{"count +Refund Charge Ship", "Ship", "Charge", workflow.NewID, "start a new run", ""},
		{"+Refund Charge Ship", "Ship Refund", "Ship", "", "", "Charge Refund"},
		{"+Refund&Release Charge Ship", "Ship Refund", "Charge", workflow.NewID, "has neither finished nor been given up", ""},
		{"+Release Reserve +Refund Charge Ship", "Ship Refund", "Refund", "", "", "Reserve Charge Release Refund"},
	} {
		t.Run(c.script+" to "+c.to, func(t *testing.T) {
			s, run := newTill(t, c.script, c.refusing)
			s.refusing = "Ship"
			if c.refusal != "" {
				s.expectNoRewind(run, carelessly(c.to, c.id), c.refusal)
				return
			}
			s.rewind(run, carelessly(c.to, c.id))
			s.expectDone(c.done)
			s.expectReport(run, "")
		})
	}
}

func TestAnUnknownChargeThatWasRefundedGetsANewID(t *testing.T) {
	s, run := newTill(t, "+Refund approval Charge", "")
	s.silent = "Charge"
	s.say(run, "")
	s.silent = ""
	for _, id := range []workflow.IDChoice{"", workflow.SameID} {
		s.expectNoRewind(run, carelessly("Charge", id), "choose a new id")
	}
	s.rewind(run, carelessly("Charge", workflow.NewID))
	s.expect(run, "completed")
	s.expectDone("Charge Refund Charge")
}

func TestASuccessIsUndoneOnlyOnce(t *testing.T) {
	s, run := newTill(t, "Charge/Refund", "")
	s.silent = "Charge"
	s.rewind(run, carelessly("Charge", workflow.SameID))
	s.silent, s.refusing = "", "Charge"
	s.rewind(run, carelessly("Charge", ""))
	s.expect(run, "failed")
	s.expectDone("Charge Refund")
	s.expectReport(run, "")
}

func TestARefundByHandCountsAsARefund(t *testing.T) {
	s, run := newTill(t, "+Refund Charge Ship", "Ship Refund")
	s.must(run.Kill(t.Context()))
	s.expectNoRewind(run, carelessly("Ship", ""), "rewind to Charge")
}

func TestARewindDoesntGuessWhichStepsWereCompensations(t *testing.T) {
	s, run := newTill(t, "Quote Charge/Refund Ship", "Ship")
	s.deploy("Quote Reserve Charge/Refund Ship")
	s.expectNoRewind(run, carelessly("Quote", workflow.NewID), "doesn't match")
}

func TestAShedChargeIsStillOwed(t *testing.T) {
	for _, script := range []string{"Quote +Refund Charge", "Quote Charge +Refund", "Quote Charge/Refund"} {
		s, run := newTill(t, script, "")
		s.refusing = "Quote"
		s.plan("p", `"Action": "rewind", "Rewind": {"To": "Quote", "ID": "new", "MayRepeat": ["Charge"]}`, "is reported unless the activity go.Charge comes again")
		s.rewind(run, workflow.Rewind{To: "Quote", ID: workflow.NewID, MayRepeat: []string{"Charge"}})
		s.expect(run, "failed")
		s.expectReport(run, "step 1, the activity go.Charge")

		s.refusing = ""
		s.must(run.Retry(t.Context()))
		s.expect(run, "completed")
		s.expectReport(run, "")
		s.expectDone("Quote Charge Quote")

		s.price = 20
		s.rewind(run, carelessly("Quote", workflow.NewID))
		s.expect(run, "completed")
		s.expectReport(run, "step 1, the activity go.Charge")
		s.must(run.Kill(t.Context()))
		s.Advance(2 * time.Minute)
		s.expectStuck("")
		s.expectNoRewind(run, carelessly("Quote", workflow.NewID), "undone by hand")
	}
}

func TestWhatElseARewoundRunOwes(t *testing.T) {
	for _, c := range []struct {
		script, to             string
		id                     workflow.IDChoice
		silent, deployed, owed string
	}{
		{"+Refund Charge", "Charge", workflow.NewID, "", "", "go.Charge"},
		{"Charge +Refund", "Charge", workflow.SameID, "Charge", "", "go.Charge"},
		{"Charge +Refund", "Charge", workflow.SameID, "", "", ""},
		{"Quote count", "Quote", workflow.SameID, "", "", "go.counter.Count"},
		{"Quote Charge/Refund", "Quote", workflow.SameID, "", "Quote Ship", "go.Charge"},
	} {
		s, run := newTill(t, c.script, "")
		if s.silent = c.silent; c.deployed != "" {
			s.deploy(c.deployed)
		}
		s.rewind(run, carelessly(c.to, c.id))
		s.expectReport(run, c.owed)
	}
}

func TestAPlanNamesTheSignalsThatItKeeps(t *testing.T) {
	const action = `"Action": "rewind", "Rewind": {"To": "Quote", "ID": "new"}`
	s, run := newTill(t, "Quote approval approval", "")
	line := s.plan("p", action, "")
	s.say(run, "10 is fine")
	s.price = 1000
	s.post("_Apply__Rewind", line, `"changed"`)
	s.post("_Apply__Rewind", s.plan("p", action, "the run gets the signal Said again"), appliedNow)
}
