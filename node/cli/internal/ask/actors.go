package ask

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// orOrdinary handles the error of a request about a durable kind. If the kind has ordinary actors, show takes over.
func orOrdinary(ctx context.Context, c *client.Client, kind string, err error, show func(client.Actors) error) error {
	if !errors.Is(err, client.CodeInvalid) {
		return err
	}
	actors := c.Actors(kind)
	_, other := actors.Stats(ctx)
	if errors.Is(other, client.CodeInvalid) || errors.Is(other, client.CodeNotFound) { // an older server lacks the route
		return err
	}
	return show(actors)
}

func (a kindCommands) actorStats(ctx context.Context, actors client.Actors, kind string) error {
	stats, err := actors.Stats(ctx)
	if err != nil {
		return err
	}
	return printPartial(a.Program, stats, lacksPartitions(kind, stats.Unanswered), func(b *bytes.Buffer) {
		t := command.Table{Header: []string{
			"PARTITION", "NODE", "KEYS", "MESSAGES/S", "WAITING", "LONGEST-MAILBOX", "RESTARTS", "MOVES", "DEAD-LETTERS",
		}}
		row := func(partition, node any, p client.ActorPartition) {
			t.Row(partition, node, p.Keys, rate(p.MessagesPerSecond), p.Waiting, p.LongestMailbox, p.Restarts, p.Moves, p.DeadLetters)
		}
		var sum client.ActorPartition
		for _, p := range stats.Partitions {
			row(p.Partition, p.Node, p)
			sum.Keys += p.Keys
			sum.MessagesPerSecond += p.MessagesPerSecond
			sum.Waiting += p.Waiting
			sum.LongestMailbox = max(sum.LongestMailbox, p.LongestMailbox)
			sum.Restarts += p.Restarts
			sum.Moves += p.Moves
			sum.DeadLetters += p.DeadLetters
		}
		if len(stats.Partitions) > 1 {
			row("all", "-", sum)
		}
		t.Write(b, a.Color)
	})
}

func (a kindCommands) activeKeys(ctx context.Context, actors client.Actors, prefix, after string, limit uint32) error {
	p := newPager[client.ActiveKey](limit)
	p.last.Key = after
	for p.needsPage() {
		page, err := actors.Keys(ctx, client.ListOptions{Prefix: prefix, After: p.last.Key, Limit: p.pageSize()})
		if err != nil {
			return err
		}
		p.add(page.Keys, page.More)
	}
	return a.Print(client.ActiveKeys{Keys: p.rows, More: p.more}, func(b *bytes.Buffer) {
		a.writeActiveKeys(b, p.rows...)
		if p.more {
			b.WriteString(moreKeys)
		}
	})
}

func (a kindCommands) activeKey(ctx context.Context, actors client.Actors, kind, key string) error {
	active, isActive, err := actors.Key(ctx, key)
	switch {
	case err != nil:
		return err
	case !isActive:
		return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("key %q of kind %s is not active", key, kind)}
	}
	return a.Print(active, func(b *bytes.Buffer) { a.writeActiveKeys(b, active) })
}

func (a kindCommands) writeActiveKeys(b *bytes.Buffer, keys ...client.ActiveKey) {
	span := func(ms int64) string { return (time.Duration(ms) * time.Millisecond).Round(time.Second).String() }
	t := command.Table{Header: []string{"KEY", "PARTITION", "NODE", "RUNS-FOR", "IDLE-FOR", "WAITING"}}
	for _, k := range keys {
		age := "-"
		if k.Runs {
			age = span(k.AgeMs)
		}
		t.Row(k.Key, k.Partition, k.Node, age, span(k.IdleMs), k.Waiting)
	}
	t.Write(b, a.Color)
}
