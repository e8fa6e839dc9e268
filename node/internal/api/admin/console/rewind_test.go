//go:build long

package console_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// depot has a workflow whose activity Locate is wrong until it is mended. It refuses the run oddKey, which then
// apologizes, and misleads the open run "misled".
type depot struct {
	*shoptest.Shop
	flow   *workflow.Workflow[string, string]
	mended atomic.Bool
}

func startDepot(t *testing.T) *depot {
	locate, mail := ringactor.DefineActivity[string, string]("Locate"), ringactor.DefineActivity[string, string]("Mail")
	d := &depot{flow: workflow.Define("parcel", func(w *workflow.Run, address string) (string, error) {
		w.Compensate(func() { workflow.Do(w, mail, "sorry") })
		place, err := workflow.Do(w, locate, address).Get()
		if err != nil || address == oddKey {
			return place, err
		}
		for err == nil {
			if _, err = stamp.Receive(w, 0); err == nil {
				_, err = workflow.Do(w, mail, place).Get()
				w.SetStatus("sent to " + place)
			}
		}
		return "", err
	}, workflow.Signals(stamp))}
	d.Shop = shoptest.StartWithKind(t, d.flow.With(ringactor.Replicas(1),
		mail.Implement(func(_ context.Context, _, text string) (string, error) { return text, nil }),
		locate.Implement(func(_ context.Context, _, address string) (string, error) {
			switch {
			case d.mended.Load():
				return "Lisbon", nil
			case address == oddKey:
				return "", ringactor.Refuse("unknown", "%s", shoptest.Fault)
			}
			return "<b>Atlantis", nil
		})))
	for _, id := range []string{oddKey, "misled"} {
		d.Until("the run has the outcome of Locate", func() bool {
			_, err := d.flow.Start(t.Context(), d.Node, id, id)
			steps, _ := d.flow.Run(d.Node, id).Steps(t.Context())
			return err == nil && len(steps) > 0 && !steps[len(steps)-1].Ended.IsZero()
		})
	}
	d.Until("the run has its signal", func() bool {
		return stamp.Send(t.Context(), d.flow.Run(d.Node, "misled"), struct{ Text string }{}, ringactor.WithRequestID("stamp")) == nil
	})
	return d
}

const (
	readyToRewind = "dialog [type=submit]:not([aria-disabled])"
	applyRewind   = "/_Apply__Rewind"
)

func (u *user) chooseActivity(index int) {
	u.shows("dialog select", "")
	u.Eval(fmt.Sprintf(`((s) => ((s.selectedIndex = %d), s.dispatchEvent(new Event("change", { bubbles: true }))))(document.querySelector("dialog select"))`, index))
}

func TestRewindInBrowser(t *testing.T) {
	u, d := newUser(t), startDepot(t)
	d.mended.Store(true)
	u.Open("http://" + d.AdminAddress() + "/#/kinds/parcel")
	u.enter(shoptest.SupportToken)
	u.click(".choices a", "Failed")
	u.click(".runs th a", shownOddKey)
	u.shows(".callout", "can't be retried")
	u.lacks("button", "Rewind")

	u.become(shoptest.AdminToken)
	u.click(".title button", "Rewind run")
	u.shows(".preview", "In the way: step 1, the activity go.Mail")
	u.lacks("dialog legend", "has succeeded")
	u.click("dialog [type=submit][aria-disabled]", "Rewind run") // it sends nothing, or checkErrors would see the refusal
	u.look("rewind-refused", 390, "dark")
	u.click("dialog label", "Mail (activity, 1 step)")
	u.shows(".preview", "What would happen", "with a new id", "discards 1 step")
	u.click(readyToRewind, "Rewind run")
	u.shows(".notice", "is rewound to step 0, Locate")
	u.shows(".result", "Lisbon")
	u.shows(".rewinds", "To step 0, Locate", shownFault, "go.Mail (1)", "by alice")
	u.lacks(".timeline", "Mail")
	u.look("rewound", 1280, "light")
	u.checkErrors()

	rewindWrongResult(u, d)
	u.checkErrors(applyRewind)
}

func rewindWrongResult(u *user, d *depot) {
	u.visit("#/kinds/parcel/runs/misled", "misled")
	u.click(".freshness button", "Follow")
	u.shows(".about", "sent to <b>Atlantis")
	u.click(".title button", "Signal")
	u.shows("dialog select", "Stamp")
	u.lacks("dialog select", "_")
	u.click("dialog button", "Go back")
	u.lacks("dialog", "")

	u.click(".title button", "Rewind run")
	u.click("dialog label", "A new id")
	u.shows(".preview", "go.Mail (succeeded) runs again with a new id")
	u.chooseActivity(0)
	u.click("dialog label", "Mail (activity, 1 step)")
	u.shows(".preview", "In the way: step 0") // the choice of the id was for the other step
	u.click("dialog label", "The same id")
	u.shows(".preview", "with the same id", "gets 1 signal again")
	u.look("rewind", 1280, "light")
	u.click(readyToRewind, "Rewind run")
	u.shows(".about", "sent to Lisbon")
	u.shows(".rewinds", "Atlantis")
	u.shows(".timeline", "Rewound after it succeeded", "Stamp")
	audited(d.Shop, "alice", "/v1/kinds/parcel/keys/misled"+applyRewind, "ok")

	u.lacks("dialog", "")
	u.click(".title button", "Rewind run")
	u.click("dialog label", "A new id")
	u.shows(readyToRewind, "Rewind run")
	d.Until("somebody else has rewound the run", func() bool {
		_, err := d.flow.Run(d.Node, "misled").Rewind(u.t.Context(), workflow.Rewind{To: "Mail", ID: workflow.SameID}, ringactor.WithRequestID("first"))
		return err == nil
	})
	u.click(readyToRewind, "Rewind run")
	u.shows("dialog [role=alert]", "in the meantime")
	u.shows(".rewinds li:first-child", "To step 1, Mail", "an unnamed caller")
}
