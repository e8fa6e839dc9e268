package topiclog

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
)

// A wave waits up to gapPerBatch for each batch of the previous one that has no outcome yet, and maxWaveGap in all. So a
// slow partition or a long link costs the others little.
const gapPerBatch, maxWaveGap = 4 * time.Millisecond, 25 * time.Millisecond

// waves sends the small batches of all partitions together, once the previous wave has its outcomes. With many partitions, each
// event would otherwise travel alone, and share neither packets nor syncs with others. It belongs to the producer's actor.
//
// Say that a wave of 10 batches leaves. The next one waits for up to 25 ms, but only until 8 ms after that wave once all
// but two batches have their outcomes, and no longer at all once every batch has.
type waves struct {
	held []*lane
	// number identifies the latest wave, and open counts its batches that have no outcome yet.
	number uint64
	open   int
	sentAt time.Duration
	alarm  actors.Alarm
}

type waveDue struct{}

// awaitsWave reports whether the lane has just one small batch, which hasn't been sent.
func (l *lane) awaitsWave() bool { return l.sent == 0 && len(l.batches) == 1 && !l.batches[0].isRipe }

// hold keeps a lane for the next wave. The caller holds the producer's lock.
func (w *waves) hold(l *lane) {
	if !l.isHeld {
		l.isHeld = true
		w.held = append(w.held, l)
	}
}

// end notes that a batch has its outcome.
func (w *waves) end(b *producedEvents) {
	if b.wave != 0 && b.wave == w.number {
		w.open--
	}
}

// advanceWave sends the next wave if it is due.
func (a *producerActor) advanceWave(ctx actor.Context) {
	w := &a.waves
	if len(w.held) == 0 {
		return
	}
	now := a.client.node.Env.Boot()
	if dueAt := w.sentAt + min(time.Duration(w.open)*gapPerBatch, maxWaveGap); now < dueAt {
		w.alarm.Set(ctx, dueAt, waveDue{})
		return
	}
	w.alarm.Stop()
	held := w.held
	*w = waves{number: w.number + 1, sentAt: now}
	a.mu.Lock()
	for _, l := range held {
		l.isHeld = false
		if l.awaitsWave() {
			l.batches[0].isRipe = true
			l.batches[0].wave = w.number
			w.open++
		}
	}
	a.mu.Unlock()
	for _, l := range held {
		a.launch(ctx, l, false)
	}
}
