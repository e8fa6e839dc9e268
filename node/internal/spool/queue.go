package spool

import (
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
)

const (
	// maxBytes bounds a queue. Each write counts with overheadBytes more than its size.
	maxBytes      = 8 << 20
	overheadBytes = 256
	// The callers of Write together wait for one part in waitShare of the time, and can save up maxWait of that.
	maxWait      = 20 * time.Millisecond
	waitShare    = 100
	flushTimeout = 2 * time.Second
)

// Queue makes the writes to one output in order. It has a goroutine only while it has writes, so it needs no closing.
// The zero value is ready to use. Safe for concurrent use.
type Queue struct {
	mu       sync.Mutex
	writes   []write   // the first one is under way
	began    time.Time // when the first one did
	bytes    int
	waitFrom time.Time      // the share of the time before it is used up
	dropped  actors.Counter // may be nil
}

type write struct {
	do    func()
	bytes int
	done  chan struct{}
}

// CountIn sets the counter of the writes that are lost.
func (q *Queue) CountIn(dropped actors.Counter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.dropped = dropped
}

// Write queues a write that holds so many bytes, or drops it.
//
// If the output is idle, Write gives it a moment to finish. Otherwise the line before a crash or an os.Exit, which
// is the one that explains it, would usually be lost.
func (q *Queue) Write(bytes int, do func()) {
	done, wasIdle := q.add(bytes, do)
	if !wasIdle {
		return
	}
	began := time.Now()
	q.mu.Lock()
	allowed := min(began.Sub(q.waitFrom)/waitShare, maxWait)
	q.mu.Unlock()
	if allowed <= 0 {
		return
	}
	waitFor(done, allowed)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waitFrom = began.Add((min(time.Since(began), allowed+maxWait) - allowed) * waitShare)
}

// add queues a write or drops it, and never waits.
func (q *Queue) add(bytes int, do func()) (done <-chan struct{}, wasIdle bool) {
	w := write{do, bytes + overheadBytes, make(chan struct{})}
	q.mu.Lock()
	wasIdle = len(q.writes) == 0
	fits := wasIdle || q.bytes+w.bytes <= maxBytes
	if fits {
		q.writes, q.bytes = append(q.writes, w), q.bytes+w.bytes
	}
	if wasIdle {
		q.began = time.Now()
		go q.drain(w)
	}
	q.mu.Unlock()
	if !fits {
		q.drop()
	}
	return w.done, wasIdle
}

func (q *Queue) drop() {
	q.mu.Lock()
	dropped := q.dropped
	q.mu.Unlock()
	if dropped != nil {
		dropped.Add(1)
	}
}

func (q *Queue) drain(w write) {
	for more := true; more; w, more = q.next() {
		q.call(w.do)
	}
}

// call keeps a panic of the output from ending the process.
func (q *Queue) call(do func()) {
	defer func() {
		if fault := recover(); fault != nil {
			q.drop()
		}
	}()
	do()
}

// next removes the write that has ended, and returns the one after it.
func (q *Queue) next() (_ write, more bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	close(q.writes[0].done)
	q.bytes -= q.writes[0].bytes
	q.writes[0], q.writes, q.began = write{}, q.writes[1:], time.Now()
	if len(q.writes) == 0 {
		return write{}, false
	}
	return q.writes[0], true
}

// Flush waits for the writes that are queued, until two seconds after the output last made progress before the call.
func (q *Queue) Flush() {
	q.mu.Lock()
	if len(q.writes) == 0 {
		q.mu.Unlock()
		return
	}
	last, left := q.writes[len(q.writes)-1].done, flushTimeout-time.Since(q.began)
	q.mu.Unlock()
	waitFor(last, left)
}

func waitFor(done <-chan struct{}, limit time.Duration) {
	select {
	case <-done:
	case <-time.After(limit):
	}
}
