package worlds_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// openWorkTable is the table of the manual. Its first row names the events, and its first column the work.
var openWorkTable = sync.OnceValue(func() (rows [][]string) {
	page, err := os.ReadFile("../../../docs/reference/workflow-rules.md")
	if err != nil {
		panic(err)
	}
	_, table, _ := strings.Cut(string(page), "# Open work\n")
	table, _, _ = strings.Cut(table, "\n#")
	for line := range strings.Lines(strings.ReplaceAll(table, "`", "")) {
		if strings.HasPrefix(line, "| ") {
			rows = append(rows, strings.Split(strings.Trim(line, "| \n"), " | "))
		}
	}
	return rows
})

// errandModel tries cells of that table, lets callers share an id, and sends signals to runs that are about to end.
type errandModel struct {
	*errandApp
	ids         []string // of all runs so far
	withLetters []string // of those that are replaced with an unread signal
	mayPanic    bool
}

func (m *errandModel) play(e *sideEra) {
	if m.ids != nil { // the backup may have caught a run anywhere
		for _, id := range m.ids {
			m.isOpen[id] = true
			e.do("killing "+id, 0, func(ctx context.Context, n *node.Node) error { return m.clearAway(ctx, n, id) }, func() {})
		}
		return
	}
	for i := range 6 {
		c := m.drawCell(e, i)
		m.ids = append(m.ids, c.ID)
		if c.leavesLetter() {
			m.withLetters = append(m.withLetters, c.ID)
		}
		e.inOrder(fmt.Sprintf("%+v", c.errand), e.upTo(e.period/2), c.start, c.prepare, c.fire, c.release, c.awaitEnd, c.follow, c.judge, c.findLetter, c.finish)
	}
	m.shareAnID(e)
	m.feedDigest(e)
	m.leaveUnanswered(e)
}

// drawCell favours the cells that few worlds would otherwise reach.
func (m *errandModel) drawCell(e *sideEra, number int) *errandClient {
	table := openWorkTable()
	events := slices.DeleteFunc(slices.Clone(table[0][1:]), func(event string) bool {
		return event == "panic" && !m.mayPanic || event == "Rewind" // voyageModel covers that column
	})
	work, event := pick(e.rand, table[1:]...)[0], pick(e.rand, events...)
	switch {
	case number == 0:
		work = strayBranch
	case number == 1 && m.mayPanic:
		event = "panic"
	case number == 2 && e.rand.IntN(2) == 0:
		work, event = unreadSignal, "replacement"
	}
	row := table[slices.IndexFunc(table, func(row []string) bool { return row[0] == work })]
	return &errandClient{sideEra: e, errandModel: m, errand: errand{fmt.Sprint("cell-", number), work, event}, fate: row[slices.Index(table[0], event)]}
}

// inOrder starts each job when the previous one has succeeded.
func (e *sideEra) inOrder(name string, delay time.Duration, calls ...sideCall) {
	if len(calls) > 0 {
		e.do(fmt.Sprintf("%s, with %d jobs left", name, len(calls)), delay, calls[0], func() { e.inOrder(name, e.upTo(300*time.Millisecond), calls[1:]...) })
	}
}

// leftWorkType is the message of the dead letter with a run's unread signals.
const leftWorkType = "go.workflow.runtime.LeftWork"

// clearAway kills a run. It also drops the dead letter that its cell is meant to leave, so that the cluster can become healthy.
func (m *errandModel) clearAway(ctx context.Context, n *node.Node, id string) error {
	if err := m.flow.Run(n, id).Kill(ctx); err != nil && !errors.Is(err, ringactor.ErrNotFound) {
		return err
	}
	if !slices.Contains(m.withLetters, id) {
		return nil
	}
	k, err := ringactor.Inspect(ctx, n, m.flow.Name)
	if err != nil {
		return err
	}
	_, err = k.Select(id, "dead_letters", leftWorkType).Resolve(ctx, true, "")
	return err
}

func (m *errandModel) shareAnID(e *sideEra) {
	at := e.upTo(e.period)
	for _, caller := range []string{"ann", "bob", "eve"} {
		e.inOrder("the run of "+caller, at, func(ctx context.Context, n *node.Node) error {
			result, err := m.flow.Using(workflow.ReuseID(), workflow.RequestID(caller)).Execute(ctx, n, "shared", errand{ID: caller, Work: errandEcho})
			e.require(flowsIdentity, err != nil || result == caller, "%s has got the result of %s", caller, result)
			if errors.Is(err, ringactor.ErrNotFound) {
				return nil
			}
			return err
		})
	}
}

func (m *errandModel) feedDigest(e *sideEra) {
	at := e.upTo(e.period)
	for i := range 5 {
		item := fmt.Sprint("item-", i)
		e.inOrder("sending "+item, at+e.upTo(time.Second), func(ctx context.Context, n *node.Node) error {
			return errandItem.Send(ctx, m.flow.OrStart(errand{Work: errandDigest}).Run(n, errandDigest), item, ringactor.WithRequestID(item))
		}, m.awaitAct(e, item))
	}
}

func (m *errandModel) leaveUnanswered(e *sideEra) {
	e.inOrder("the refund after an unanswered call", e.upTo(e.period), func(ctx context.Context, n *node.Node) error {
		_, err := m.flow.Using(workflow.Timeout(time.Second)).Start(ctx, n, errandUnanswered, errand{ID: errandUnanswered, Work: errandUnanswered})
		return err
	}, m.awaitAct(e, errandUnanswered))
}

func (m *errandModel) awaitAct(e *sideEra, input string) sideCall {
	return func(context.Context, *node.Node) error {
		e.require(flowsMessages, len(m.acts[input]) <= 1, "%s has taken effect as %q", input, m.acts[input])
		if len(m.acts[input]) == 0 {
			return errors.New("it has had no effect")
		}
		return nil
	}
}

// errandClient takes one run through one cell. Only work that the run waits for is released before the run ends.
type errandClient struct {
	*sideEra
	*errandModel
	errand
	fate string

	isAsking, isJudged, hasFoundLetter bool
	// isLate says that the run timed out before it had accepted its update or its signal.
	isLate bool
}

func (c *errandClient) expect(ok bool, format string, args ...any) {
	c.require(flowsOpenWork, ok || c.isLate, "%+v, where the table says %q: %s", c.errand, c.fate, fmt.Sprintf(format, args...))
}

func (c *errandClient) start(ctx context.Context, n *node.Node) error {
	flow := c.flow
	if c.Event == "timeout" {
		flow = flow.Using(workflow.Timeout(4 * time.Second))
	}
	_, err := flow.Start(ctx, n, c.ID, c.errand)
	return err
}

func (c *errandClient) prepare(ctx context.Context, n *node.Node) error {
	if c.Work == unreadSignal {
		return c.unlessLate(errandItem.Send(ctx, c.flow.Run(n, c.ID), c.ID, ringactor.WithRequestID("item")))
	}
	if !strings.Contains(c.Work, "handler") {
		return nil
	}
	if !c.isAsking {
		c.isAsking = true
		c.inOrder("the update of "+c.ID, 0, c.ask)
	}
	status, err := c.flow.Run(n, c.ID).Status(ctx)
	if status.Text != "asked" && !c.isLate {
		return errors.Join(err, errors.New("its handler has not begun"))
	}
	return nil
}

func (c *errandClient) unlessLate(err error) error {
	if c.Event == "timeout" && ringactor.RefusalReason(err) == "ended" {
		c.isLate = true
		return nil
	}
	return err
}

// ask checks what the caller of the update is told.
func (c *errandClient) ask(ctx context.Context, n *node.Node) error {
	_, err := errandAsk.Send(ctx, c.flow.Run(n, c.ID), 0, ringactor.WithRequestID("ask"))
	if err != nil && !errors.Is(err, ringactor.ErrRejected) {
		return c.unlessLate(err)
	}
	want := ""
	switch {
	case c.Work == strayBranch:
	case c.fate == "cancels":
		want = "cancelled"
	case c.Work == "idle handler" || c.Event == "Kill" || c.Event == "panic" || c.Event == "Continue":
		want = "unfinished"
	}
	c.expect(ringactor.RefusalReason(err) == want, "its update has ended with %v, want the reason %q", err, want)
	return nil
}

func (c *errandClient) fire(ctx context.Context, n *node.Node) error {
	switch run := c.flow.Run(n, c.ID); c.Event {
	case "timeout":
		return nil
	case "Cancel":
		return run.Cancel(ctx)
	case "Kill":
		return run.Kill(ctx)
	default:
		return errandGo.Send(ctx, run, 0, ringactor.WithRequestID("go"))
	}
}

// waits includes the failure before a retry that may be refused.
func (c *errandClient) waits() bool { return c.fate == "waits" || c.fate == "-" && c.Event == "Retry" }

func (c *errandClient) release(ctx context.Context, n *node.Node) error {
	if !c.waits() {
		return nil
	}
	status, err := c.flow.Run(n, c.ID).Status(ctx)
	if err != nil || c.Event == "timeout" && !status.Cancelled {
		return errors.Join(err, errors.New("the event is not known to have happened"))
	}
	c.expect(c.isOpen[c.ID] || status.Phase == workflow.Running, "it is %s before its work has ended", status.Phase)
	c.isOpen[c.ID] = true
	_, err = c.errandApp.open.Request(ctx, n, c.ID, 0)
	return err
}

func (c *errandClient) ended(ctx context.Context, n *node.Node) (workflow.Status, error) {
	status, err := c.flow.Run(n, c.ID).Status(ctx)
	if status.Phase == workflow.Running {
		err = fmt.Errorf("it is still open: %+v", status)
	}
	return status, err
}

func (c *errandClient) awaitEnd(ctx context.Context, n *node.Node) error {
	_, err := c.ended(ctx, n)
	return err
}

func (c *errandClient) follow(ctx context.Context, n *node.Node) (err error) {
	switch c.Event {
	case "Retry":
		c.isOpen[c.ID+"/fix"] = true
		if err = c.flow.Run(n, c.ID).Retry(ctx); ringactor.RefusalReason(err) == "not_retryable" {
			return nil // an earlier attempt may have done it, so the phase decides
		}
	case "replacement":
		_, err = c.flow.Using(workflow.ReuseID(), workflow.RequestID("next")).Start(ctx, n, c.ID, errand{Work: errandSuccessor})
	}
	return err
}

func (c *errandClient) judge(ctx context.Context, n *node.Node) error {
	status, err := c.ended(ctx, n)
	if err != nil || c.isJudged {
		return err
	}
	c.isJudged = true
	phases := map[string]workflow.Phase{"failure": workflow.Failed, "panic": workflow.Parked, "Cancel": workflow.Cancelled, "timeout": workflow.Failed, "Kill": workflow.Killed}
	c.expect(status.Phase == cmp.Or(phases[c.Event], workflow.Completed) || c.Event == "Retry" && c.fate == "-", "it is %+v", status)
	c.expect(strings.Contains(status.Problem, errandBug) == (c.Event == "panic"), "its problem is %q", status.Problem)
	notes := strings.Join(status.Notes, "\n")
	c.expect(c.fate != "drops" || c.leavesLetter() || len(status.Unread) > 0 || strings.Contains(notes, "dropped") || strings.Contains(notes, "had not returned"), "%+v has no record", status)
	isCarried := c.fate == "keeps" && c.Event != "panic" && (c.Work == unreadSignal || c.Work == "idle branch")
	c.expect(len(c.acts[c.ID]) > 0 == (isCarried || c.waits() && c.Work != "call or transaction"), "its work has taken effect as %q", c.acts[c.ID])
	c.expect(len(c.acts[c.ID]) <= 1 && len(c.acts[c.ID+"/parked"]) == 0, "the activities are %v", c.acts)
	return nil
}

func (c *errandClient) leavesLetter() bool { return c.Work == unreadSignal && c.Event == "replacement" }

// findLetter wants exactly one record of the signal, whatever the faults have repeated.
func (c *errandClient) findLetter(ctx context.Context, n *node.Node) error {
	if !c.leavesLetter() {
		return nil
	}
	k, err := ringactor.Inspect(ctx, n, c.flow.Name)
	if err != nil {
		return err
	}
	page, err := k.Select(c.ID, "dead_letters", leftWorkType).Pending(ctx, false, "", 0)
	if err != nil || c.hasFoundLetter { // a slow attempt may look after the letter was dropped
		return err
	}
	c.hasFoundLetter = true
	c.expect(len(page.Pending) == 1 && strings.Contains(page.Pending[0].Error, "unread signals (1)"), "its dead letters are %+v", page.Pending)
	return nil
}

// finish ends a parked run, and wants a detached child to go on even then.
func (c *errandClient) finish(ctx context.Context, n *node.Node) error {
	if err := c.clearAway(ctx, n, c.ID); err != nil || c.Work != "child with Detached" {
		return err
	}
	c.isOpen[c.ID] = true
	return c.awaitAct(c.sideEra, c.ID)(ctx, n)
}
