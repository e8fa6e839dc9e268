package schedule

import "github.com/hupe1980/rivven-cluster/internal/pacing/priority"

// maxOwed limits the bytes by which a topic that had to stand aside may catch up.
const maxOwed = 2 << 20

// flowKey names a topic's messages in one lane, or a partition within them.
type flowKey struct {
	lane      Lane
	topic     string
	partition uint32
}

// flow is a topic or a partition that takes turns.
type flow[T any] struct {
	priority.Slot
	key flowKey
	// served counts its bytes on the clock of its turns. serial breaks ties.
	served, serial int64

	// A topic sends one message after the other, and takes each from the partition whose turn it is.
	current    *Message[T]
	partitions turns[T]
	// A partition has a queue.
	queue []*Message[T]
}

// Before puts the flow first that has sent least.
func (f *flow[T]) Before(other *flow[T]) bool {
	return f.served < other.served || f.served == other.served && f.serial < other.serial
}

// turns shares bytes equally among flows, by start-time fair queueing. A new flow starts level with the first, so a quiet
// topic hardly waits. An empty flow stays until its next turn, or it could jump the line with each message.
type turns[T any] struct {
	byKey map[flowKey]*flow[T]
	ready priority.Queue[*flow[T]]
	// aside has the flows whose next message can't begin yet.
	aside          []*flow[T]
	clock, serials int64
}

func (t *turns[T]) flow(key flowKey) *flow[T] {
	if f := t.byKey[key]; f != nil {
		return f
	}
	if t.byKey == nil {
		t.byKey = map[flowKey]*flow[T]{}
	}
	t.serials++
	f := &flow[T]{key: key, served: t.clock, serial: t.serials}
	if t.ready.Len() > 0 {
		f.served = min(f.served, t.ready.First().served)
	}
	t.byKey[key] = f
	t.ready.Push(f)
	return f
}

func (t *turns[T]) charge(f *flow[T], bytes int) {
	t.clock = f.served
	f.served += int64(bytes)
	t.ready.Fix(f)
}

func (t *turns[T]) remove(f *flow[T]) {
	t.ready.Remove(f)
	delete(t.byKey, f.key)
}

func (t *turns[T]) setAside(f *flow[T]) {
	t.ready.Remove(f)
	t.aside = append(t.aside, f)
}

func (t *turns[T]) resumeFlows() {
	for _, f := range t.aside {
		f.served = max(f.served, t.clock-maxOwed)
		t.ready.Push(f)
	}
	t.aside = nil
}

// head returns a topic's next message, or nil.
func (f *flow[T]) head() *Message[T] {
	for f.current == nil || f.current.hasEnded {
		if f.partitions.ready.Len() == 0 {
			return nil
		}
		p := f.partitions.ready.First()
		if len(p.queue) == 0 {
			f.partitions.remove(p)
			continue
		}
		f.current = p.queue[0]
		p.queue[0] = nil
		p.queue = p.queue[1:]
		if !f.current.hasEnded {
			f.partitions.charge(p, f.current.Size)
		}
	}
	return f.current
}

// appendOpen appends the messages of all flows that haven't ended.
func (t *turns[T]) appendOpen(open []*Message[T]) []*Message[T] {
	for _, flows := range [][]*flow[T]{t.ready.All(), t.aside} {
		for _, f := range flows {
			for _, m := range append([]*Message[T]{f.current}, f.queue...) {
				if m != nil && !m.hasEnded {
					open = append(open, m)
				}
			}
			open = f.partitions.appendOpen(open)
		}
	}
	return open
}
