package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// tabModel sends lines to the tabs, each under a request id until it knows the outcome. After a restore or a repair
// it sends all of them again.
type tabModel struct{ lines []tabLine }

func (m *tabModel) play(e *sideEra) {
	if m.lines == nil {
		m.draw(e)
	}
	app, logged := newTabApp(false), map[string]int{}
	inside.Of(e.World).OnWarning(lineAdded, func(fields map[string]any) {
		line := fmt.Sprint(fields["run"], " ", fields["number"])
		e.require(flowsNoEffect, fields["number"] != int64(scribble), "a query or a validator has logged %s", line)
		logged[line]++
	})
	for _, id := range []string{standingTab, passingTab} {
		c := &tabClient{sideEra: e, tabApp: app, id: id, logged: logged, isRepaired: slices.Contains(e.lost, app.tabs.Name) || slices.Contains(e.lost, app.clerks.Name)}
		for _, l := range m.lines {
			if l.Tab == id {
				c.sent = append(c.sent, &sentLine{tabLine: l, accepted: unanswered})
			}
		}
		e.do("opening "+id, time.Second, c.openTab, c.sendAll)
	}
}

func (m *tabModel) draw(e *sideEra) {
	for _, id := range []string{standingTab, passingTab} {
		route := byClerk
		for range 9 {
			m.lines = append(m.lines, tabLine{id, len(m.lines) + 1, route})
			route = pick(e.rand, bySignal, bySignal, byUpdate, byUpdate, bySlowUpdate, bySlowUpdate, byRefusedUpdate, byFailingUpdate, byClerk, byClerk, byCourier, pick(e.rand, byCourier, byTeam))
		}
	}
}

// sentLine is what its sender was told about a line.
type sentLine struct {
	tabLine
	accepted time.Duration
	refusal  error
	answer   []int // of an update
}

func (l tabLine) isUpdate() bool  { return l.Route != bySignal && !l.isRelayed() }
func (l tabLine) isCarried() bool { return l.Route == byCourier || l.Route == byTeam }
func (l tabLine) isRelayed() bool { return l.Route == byClerk || l.isCarried() }

// tabClient is what the clients of one tab know in one era.
type tabClient struct {
	*sideEra
	*tabApp
	id         string
	isRepaired bool
	sent       []*sentLine
	logged     map[string]int // by run and line
	longest    []int          // of the answers so far
}

// isExact is false for a line that has passed between keys of which a repair may have taken only one back in time.
func (c *tabClient) isExact(l *sentLine) bool {
	return !c.isRepaired || c.id == standingTab && !l.isRelayed()
}

// openTab sends the first line, with which the clerk starts the tab.
func (c *tabClient) openTab(ctx context.Context, n *node.Node) error {
	err := c.send(ctx, n, c.sent[0])
	if err == nil && c.isRepaired {
		_, err = c.tabs.Start(ctx, n, c.id, tabInput{})
	}
	if err == nil {
		_, err = c.read(ctx, n)
	}
	return err
}

// sendAll sends the lines in bursts, so that they meet each other, a Continue, and the end of a run.
func (c *tabClient) sendAll() {
	bursts, left := []time.Duration{c.upTo(c.period / 2), c.upTo(c.period), c.upTo(c.period)}, 0
	start := func(name string, burst time.Duration, call sideCall) {
		left++
		c.do(name, burst+c.upTo(pick(c.rand, 5*time.Millisecond, 400*time.Millisecond)), call, func() {
			if left--; left == 0 {
				c.do("the audit of "+c.id, 0, c.audit, func() {})
			}
		})
	}
	for _, l := range c.sent[1:] {
		start(fmt.Sprint("sending ", l.tabLine), pick(c.rand, bursts...), func(ctx context.Context, n *node.Node) error {
			err := c.send(ctx, n, l)
			if err == nil && l.Number%3 == 0 {
				err = c.send(ctx, n, l) // as if the answer had been lost
			}
			if err == nil {
				_, err = c.read(ctx, n)
			}
			return err
		})
	}
	start("a query that takes a step", bursts[0], c.meddle)
	if c.id == standingTab {
		start("closing", slices.Max(bursts)+pick(c.rand, 0, time.Second), c.closeTab)
	}
}

func (c *tabClient) meddle(ctx context.Context, n *node.Node) error {
	_, err := tabQuery.Ask(ctx, c.tabs.Run(n, c.id), true)
	c.require(flowsNoEffect, err != nil, "a query of %s has taken a step", c.id)
	if ringactor.RefusalReason(err) == "read_only" {
		return nil
	}
	return err
}

func (c *tabClient) closeTab(ctx context.Context, n *node.Node) error {
	_, err := c.cancel.Request(ctx, n, c.id, struct{}{})
	return err
}

// send returns nil once the line is accepted, or refused for good.
func (c *tabClient) send(ctx context.Context, n *node.Node, l *sentLine) error {
	answer, err := c.request(ctx, n, l.tabLine)
	switch reason := ringactor.RefusalReason(err); {
	case err == nil:
		c.require(flowsNoEffect, l.Route != byRefusedUpdate && l.Route != byFailingUpdate, "%+v is accepted", *l)
		c.require(flowsMessages, !l.isUpdate() || len(answer) > 0 && answer[len(answer)-1] == l.Number, "%+v is answered with %v", *l, answer)
		c.require(flowsMessages, l.answer == nil || slices.Equal(l.answer, answer), "%+v is answered again, with %v", *l, answer)
		l.accepted, l.answer = min(l.accepted, c.Now()), answer
	case reason == "" || reason == "parked" || reason == "would_park":
		return err
	default:
		isClosed := c.id == standingTab && (reason == "ended" || reason == "cancelled")
		isMeant := l.Route == byRefusedUpdate && reason == "unwanted" || l.Route == byFailingUpdate && reason == "sold_out"
		c.require(flowsCause, isClosed || isMeant || !c.isExact(l), "%+v fails as %q: %v", *l, reason, err)
		l.refusal = err
	}
	return nil
}

func (c *tabClient) request(ctx context.Context, n *node.Node, l tabLine) (_ []int, err error) {
	id, tab := fmt.Sprint("line/", l.Number), c.flowOf(c.id).Run(n, c.id)
	switch {
	case l.isUpdate():
		return tabUpdate.Send(ctx, tab, l, ringactor.WithRequestID(id))
	case l.isCarried():
		_, err = c.tabs.Execute(ctx, n, id, tabInput{Carries: &l})
	case l.Route == byClerk:
		_, err = c.relay.Request(ctx, n, c.id, l, ringactor.WithRequestID(id))
	default:
		err = tabSignal.Send(ctx, tab, l.Number, ringactor.WithRequestID(id))
	}
	return nil, err
}

// read returns and checks the lines of all runs that have had the tab's id.
func (c *tabClient) read(ctx context.Context, n *node.Node) ([]int, error) {
	began, earlier := c.Now(), c.longest
	lines, err := tabQuery.Ask(ctx, c.tabs.Run(n, c.id), false)
	if err == nil && c.id == passingTab {
		lines, err = c.withArchive(ctx, n, lines)
	}
	if err != nil {
		return nil, err
	}
	c.require(flowsNoEffect, !slices.Contains(lines, scribble), "%s has the lines %v", c.id, lines)
	for _, l := range c.sent {
		if !c.isExact(l) {
			continue
		}
		at := slices.Index(lines, l.Number)
		c.require(flowsMessages, occurrences(lines, l.Number) <= 1, "%+v is twice in %v", *l, lines)
		c.require(flowsNoEffect, at < 0 || l.refusal == nil, "%+v is in %v", *l, lines)
		if l.isUpdate() && l.accepted < began {
			c.require(flowsQueries, slices.Equal(lines[max(at+1-len(l.answer), 0):at+1], l.answer), "after %+v a query answers %v", *l, lines)
		}
	}
	hasGrown := slices.Equal(lines[:min(len(lines), len(earlier))], earlier)
	c.require(flowsQueries, hasGrown || c.isRepaired && c.id == passingTab, "%s had the lines %v, and now has %v", c.id, earlier, lines)
	if len(lines) > len(c.longest) {
		c.longest = lines
	}
	return lines, nil
}

func (c *tabClient) withArchive(ctx context.Context, n *node.Node, lines []int) ([]int, error) {
	archived, err := c.archive.Request(ctx, n, c.id, nil)
	if len(lines) == 0 || slices.Contains(archived, lines[0]) {
		return archived, err
	}
	c.Sometimes("workflows: a message replaces a run that has ended", len(archived) > 0)
	return append(archived, lines...), err
}

// audit wants each accepted line on the tab, or shown as unread. Those of the clerk precede its cancellation, but
// may still be on their way to the passing tab. Others may wait there for its next run, but only while the status says so.
func (c *tabClient) audit(ctx context.Context, n *node.Node) error {
	status, err := c.tabs.Run(n, c.id).Status(ctx)
	if err != nil {
		return err
	}
	if c.id == standingTab && status.Phase != workflow.Cancelled {
		return fmt.Errorf("it isn't cancelled: %+v", status)
	}
	lines, err := c.read(ctx, n)
	if err != nil {
		return err
	}
	var missing []tabLine
	for _, l := range c.sent {
		c.require(flowsLogged, c.logged[fmt.Sprint(c.id, " ", l.Number)] <= 1 || c.lost != nil, "%+v is logged twice", *l)
		if c.isExact(l) && l.accepted != unanswered && !slices.Contains(lines, l.Number) {
			missing = append(missing, l.tabLine)
		}
	}
	lack := fmt.Sprintf("%v lacks %v, with the status %+v", lines, missing, status)
	ofClerk, unread := slices.ContainsFunc(missing, func(l tabLine) bool { return l.Route == byClerk }), status.Unread["Add"]
	if c.id == passingTab {
		if len(missing) > 0 {
			if err := c.retryUnread(ctx, n); err != nil {
				return fmt.Errorf("%s: %w", lack, err)
			}
		}
		if ofClerk || slices.ContainsFunc(status.Notes, func(note string) bool { return strings.Contains(note, "wait for the next run") }) {
			return errors.New(lack)
		}
		unread = 0
	}
	c.require(flowsMessages, !ofClerk && (len(missing) == unread || c.isRepaired && len(missing) < unread), "%s", lack)
	return nil
}

// retryUnread does what an operator would if a run was replaced with unread signals. It fails if it finds their dead letter,
// so that the audit looks again.
func (c *tabClient) retryUnread(ctx context.Context, n *node.Node) error {
	k, err := ringactor.Inspect(ctx, n, c.tabs.Name)
	if err != nil {
		return err
	}
	letters := k.Select(c.id, "", leftWorkType)
	page, err := letters.Pending(ctx, false, "", 0)
	if err != nil || len(page.Pending) == 0 {
		return err
	}
	_, err = letters.Resolve(ctx, false, "")
	return errors.Join(errors.New("unread signals are in a dead letter"), err)
}
