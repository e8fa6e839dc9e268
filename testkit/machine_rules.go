package testkit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime/debug"
	"slices"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

const (
	// A transcript has so many rounds of commands and queries.
	transcriptRounds = 25
	commandsPerRound = 20
	queriesPerRound  = 50
	// repeats is how often the same question is put, to find an answer that depends on chance.
	repeats = 8
	// shownBytes limits the text of a message in a failure.
	shownBytes = 300
)

// The invariants of a state machine, each with what its author should look for.
var (
	ruleApply = rule{"Apply is deterministic", "Apply and Query must not depend on the order of a Go map, on the clock, on random numbers, " +
		"or on a variable that machines share"}
	ruleCommand = rule{"Apply leaves its command alone", "others share the command, so change a copy of it"}
	ruleRefusal = rule{"a refused command changes nothing", "Apply must return its error before it changes the state"}
	ruleQuery   = rule{"a query has one answer", "Query must not change the state, and the kit can compare a list from a Go map only if it is sorted"}
	ruleRestore = rule{"Restore brings back the state", "Snapshot must save all of the state, and Restore must read all of it"}
	ruleCopy    = rule{"Snapshot makes a copy", "a snapshot is written while further commands are applied, so Snapshot must encode the state, " +
		"or copy it with all its maps, slices and pointers, before it returns"}
)

type rule struct{ name, advice string }

// reply is what a caller sees of a command or a query.
type reply struct {
	message proto.Message // a copy, because a machine may return a part of its state
	refused bool
	reason  string
	digest  uint64 // after a command, if the machine is a Digester
}

func replyOf(message proto.Message, err error) reply {
	if err != nil {
		return reply{refused: true, reason: err.Error()}
	}
	return reply{message: proto.Clone(message)}
}

func (r reply) equal(other reply) bool {
	return r.refused == other.refused && r.reason == other.reason && r.digest == other.digest && sameMessage(r.message, other.message)
}

// sameMessage takes a nil pointer for an empty message, as the wire does.
func sameMessage(a, b proto.Message) bool {
	if a == nil || b == nil {
		return a == b
	}
	return proto.Equal(a, b) || proto.MessageName(a) == proto.MessageName(b) && proto.Size(a)+proto.Size(b) == 0
}

func (r reply) String() string {
	text := messageText(r.message)
	if r.refused {
		text = fmt.Sprintf("the error %q", r.reason)
	}
	if r.digest != 0 {
		text += fmt.Sprintf(" with the digest %x", r.digest)
	}
	return text
}

func messageText(m proto.Message) string {
	if m == nil {
		return "nothing"
	}
	text := prototext.MarshalOptions{}.Format(m)
	if len(text) > shownBytes {
		text = text[:shownBytes] + "…"
	}
	return fmt.Sprintf("%s{%s}", proto.MessageName(m).Name(), text)
}

// operation is a command or a query, with the reply that it got.
type operation struct {
	entry consensus.Entry // has no command for a query
	query proto.Message
	reply reply
}

// putTo gives a machine its own copy of the command or query.
func (x operation) putTo(m consensus.Machine) reply {
	if x.query != nil {
		return replyOf(m.Query(proto.Clone(x.query)))
	}
	x.entry.Command = proto.Clone(x.entry.Command)
	return apply(m, x.entry)
}

func apply(m consensus.Machine, e consensus.Entry) reply {
	r := replyOf(m.Apply(e))
	if d, ok := m.(consensus.Digester); ok {
		r.digest = d.Digest()
	}
	return r
}

func (x operation) String() string {
	if x.query != nil {
		return "the query " + messageText(x.query)
	}
	return "the command " + messageText(x.entry.Command)
}

// round is some commands, and the queries after them.
type round struct{ commands, queries []operation }

// rulesCheck checks a state machine without a cluster. It records what one machine replies, and then requires the same
// replies from others. Each of those is treated differently in one respect only, so a difference names the broken rule.
type rulesCheck struct {
	Machine
	world      *World
	rand       *rand.Rand
	transcript []round
}

func checkRules(w *World, m Machine) {
	defer func() {
		if p := recover(); p != nil {
			w.Fail("the state machine doesn't panic", "%v\n%s", p, debug.Stack())
		}
	}()
	c := &rulesCheck{Machine: m, world: w, rand: w.SeededRand("machine/rules")}
	for _, check := range []func(){c.record, c.checkDeterminism, c.checkRefusals, c.checkQueriesSee, c.checkSnapshots} {
		if w.Failure() == nil {
			check()
		}
	}
}

func (c *rulesCheck) fail(r rule, format string, args ...any) {
	c.world.Fail(r.name, "%s; %s", fmt.Sprintf(format, args...), r.advice)
}

// draw returns a command or a query as a node would decode it.
func (c *rulesCheck) draw(field string, f func(*rand.Rand) proto.Message) proto.Message {
	packed, err := consensus.TryPack(f(c.rand))
	var m proto.Message
	if err == nil {
		m, err = consensus.Unpack(packed)
	}
	if err != nil {
		c.world.failWorld("Machine.%s returns what can't be sent: %v", field, err)
	}
	return m
}

// record makes the transcript. Its first round has no commands, because an empty state is saved too.
func (c *rulesCheck) record() {
	m, index := c.New(), uint64(1)
	checker, _ := c.New().(consensus.Checker)
	requests := machineRequests{machine: c.Machine}
	for i := range transcriptRounds {
		var r round
		for range min(i, 1) * commandsPerRound {
			command := c.draw("Command", requests.command)
			if command == nil {
				return
			}
			if checker == nil || checker.Check(command) == nil {
				index++
				x := c.recordCommand(m, consensus.Entry{Group: machineGroup, Index: index, Term: 1, Command: command})
				r.commands = append(r.commands, x)
				requests.remember(x)
			}
		}
		for c.Query != nil && len(r.queries) < queriesPerRound {
			query := c.draw("Query", requests.query)
			if query == nil {
				return
			}
			r.queries = append(r.queries, c.recordQuery(m, query))
		}
		requests.remember(r.queries[:min(len(r.queries), recentReplies)]...) // all of them would crowd out the commands
		c.transcript = append(c.transcript, r)
	}
}

func (c *rulesCheck) recordCommand(m consensus.Machine, e consensus.Entry) operation {
	x := operation{entry: e}
	x.entry.Command = proto.Clone(e.Command)
	x.reply = apply(m, e)
	if !proto.Equal(e.Command, x.entry.Command) {
		c.fail(ruleCommand, "%v has become %s", x, messageText(e.Command))
	}
	return x
}

func (c *rulesCheck) recordQuery(m consensus.Machine, query proto.Message) operation {
	x := operation{query: query}
	x.reply = x.putTo(m)
	for range repeats {
		c.expect(m, []operation{x}, ruleQuery, "asked again with no command in between")
	}
	return x
}

// expect fails the seed unless a machine replies as in the transcript. when says how that machine was treated.
func (c *rulesCheck) expect(m consensus.Machine, operations []operation, r rule, when string) {
	for _, x := range operations {
		if c.world.Failure() != nil {
			return
		}
		if got := x.putTo(m); !got.equal(x.reply) {
			c.fail(r, "%s, %v returns %s", when, x, got.insteadOf(x.reply))
		}
	}
}

func (c *rulesCheck) checkDeterminism() {
	for range repeats {
		m := c.New()
		for _, r := range c.transcript {
			c.expect(m, slices.Concat(r.commands, r.queries), ruleApply, "on a second machine that has applied the same commands")
		}
	}
}

func (c *rulesCheck) checkRefusals() {
	m := c.New()
	for _, r := range c.transcript {
		accepted := slices.DeleteFunc(slices.Clone(r.commands), func(x operation) bool { return x.reply.refused })
		c.expect(m, slices.Concat(accepted, r.queries), ruleRefusal, "on a machine that has skipped the refused commands")
	}
}

// checkQueriesSee fails a test that would pass whatever happens to the state.
func (c *rulesCheck) checkQueriesSee() {
	empty := c.New()
	seesState := func(x operation) bool { return !x.putTo(empty).equal(x.reply) }
	if c.Query != nil && !slices.ContainsFunc(c.transcript, func(r round) bool { return slices.ContainsFunc(r.queries, seesState) }) {
		c.world.failWorld("an empty machine answers all queries like one that has applied the commands, so the test can't see the state: " +
			"let Machine.Command and Machine.Query share a few keys")
	}
}

// checkSnapshots takes two snapshots after each round. It writes one at once, and the other after the next round's commands.
func (c *rulesCheck) checkSnapshots() {
	m := c.New()
	for i, r := range c.transcript[:len(c.transcript)-1] {
		// What no query shows, such as the next id, shows in the results of later commands.
		next := c.transcript[i+1]
		later := slices.Concat(r.queries, next.commands, next.queries)
		if restored := c.restore(c.snapshot(m), ruleRestore); restored != nil {
			c.expect(restored, later, ruleRestore, "on a machine that was restored from a snapshot")
		}
		held := c.snapshot(m)
		c.expect(m, next.commands, rule{"Snapshot changes nothing", "Snapshot must leave the state as it is"}, "after a snapshot was taken")
		if restored := c.restore(held, ruleCopy); restored != nil {
			c.expect(restored, later, ruleCopy, fmt.Sprintf("restored from a snapshot that was written %d commands after it was taken", len(next.commands)))
		}
	}
}

// snapshot returns nil if the seed has failed.
func (c *rulesCheck) snapshot(m consensus.Machine) io.WriterTo {
	if c.world.Failure() != nil {
		return nil
	}
	data, err := m.Snapshot()
	if err == nil && data == nil {
		err = errors.New("it returns nil")
	}
	if err != nil {
		c.fail(ruleRestore, "Snapshot fails: %v", err)
		return nil
	}
	return data
}

// restore writes a snapshot and reads it into a new machine. It returns nil if the seed has failed.
func (c *rulesCheck) restore(data io.WriterTo, r rule) consensus.Machine {
	if c.world.Failure() != nil {
		return nil
	}
	var file bytes.Buffer
	if _, err := data.WriteTo(&file); err != nil {
		c.fail(r, "a snapshot can't be written: %v", err)
		return nil
	}
	m, size := c.New(), file.Len()
	if err := m.Restore(&file); err != nil {
		c.fail(r, "Restore refuses a snapshot of %d bytes: %v", size, err)
		return nil
	}
	return m
}
