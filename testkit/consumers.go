package testkit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

// consumersWork returns the partitions in which consumers have events left, and a text that changes whenever a cursor does.
// It sends requests only if the app has a consumer or a queue.
func (a *appRun) consumersWork() (work []boundary.Work, cursors string) {
	var kinds []string
	for n := range a.world.View().Table().Nodes() {
		kinds = append(kinds, n.Kinds...)
	}
	slices.Sort(kinds)
	for _, kind := range slices.Compact(kinds) {
		name, ok := strings.CutPrefix(kind, consumer.KindPrefix)
		if !ok {
			name, ok = strings.CutPrefix(kind, consumer.QueuePrefix)
		}
		if !ok {
			continue
		}
		a.call(kitCaller, func(ctx context.Context, c *Caller) error {
			d, err := consumer.Describe(ctx, c, name)
			if err == nil && d.Topic == "" {
				err = errors.New(d.Problem)
			}
			if err != nil {
				work, d = append(work, boundary.Work{Actor: boundary.Actor{Kind: name}, Text: err.Error()}), &inspection.Consumer{}
			}
			for _, p := range d.Partitions {
				who := boundary.Actor{Kind: name, Key: fmt.Sprintf("%s/%d", d.Topic, p.Partition)}
				cursors += p.Cursor + " "
				if p.Queue != nil {
					cursors += fmt.Sprint(p.Queue.Dead, p.Queue.Locked, " ")
					work = append(work, queueWork(who, p.Queue)...)
				}
				switch {
				case p.State == inspection.ConsumerFailing, p.State == inspection.ConsumerLost:
					work = append(work, boundary.Work{Actor: who, Condition: boundary.Failing, Text: "the consumer is stuck: " + p.Error})
				case p.Lag == nil || *p.Lag > 0:
					work = append(work, boundary.Work{Actor: who, Text: fmt.Sprint("the consumer is at offset ", p.Offset)})
				}
			}
			return nil
		})
	}
	return work, cursors
}

// queueWork returns what a partition of a queue leaves to an operator.
func queueWork(who boundary.Actor, q *inspection.QueueFigures) (work []boundary.Work) {
	if q.Stopped != "" {
		work = append(work, boundary.Work{Actor: who, Condition: boundary.Failing, Text: "the queue has stopped: " + q.Stopped})
	}
	if q.Dead > 0 {
		text := fmt.Sprintf("the queue has %d dead records, from offset %d on", q.Dead, *q.FirstDead)
		work = append(work, boundary.Work{Actor: who, Condition: boundary.DeadLetter, Text: text})
	}
	return work
}
