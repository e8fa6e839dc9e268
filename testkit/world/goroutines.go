package world

import (
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/petermattis/goid"
)

// goidWorks is false if this version of Go keeps the number elsewhere than package goid expects.
var goidWorks = uint64(goid.Get()) == thisGoroutine().id

// goroutineID is the number of the calling goroutine. The runtime only prints it, with the whole
// stack, which is slow.
func goroutineID() uint64 {
	if goidWorks {
		return uint64(goid.Get())
	}
	g := thisGoroutine()
	if g.id == 0 {
		panic("testkit: no goroutine number in " + g.text)
	}
	return g.id
}

// goroutine is what the runtime prints about one, under a header such as
// "goroutine 7 [chan receive (durable), synctest bubble 2] {job: import}:". The profiler's labels follow the brackets.
type goroutine struct {
	id     uint64
	state  string // "chan receive (durable)"
	bubble string // "2"; empty outside of bubbles
	text   string // the header and the stack
}

func parseGoroutine(text string) goroutine {
	header, _, _ := strings.Cut(text, "]")
	number, _, _ := strings.Cut(strings.TrimPrefix(header, "goroutine "), " ")
	_, details, _ := strings.Cut(header, "[")
	g := goroutine{text: text}
	g.id, _ = strconv.ParseUint(number, 10, 64)
	g.state, _, _ = strings.Cut(details, ",")
	g.state = strings.TrimSuffix(g.state, " (scan)")
	_, g.bubble, _ = strings.Cut(details, "synctest bubble ")
	return g
}

// thisGoroutine returns the calling goroutine without its stack.
func thisGoroutine() goroutine {
	var buf [96]byte
	return parseGoroutine(string(buf[:runtime.Stack(buf[:], false)]))
}

// allGoroutines returns all goroutines. It stops the program meanwhile.
func allGoroutines() []goroutine {
	buf := make([]byte, 256<<10)
	n := runtime.Stack(buf, true)
	for n == len(buf) {
		buf = make([]byte, 4*len(buf))
		n = runtime.Stack(buf, true)
	}
	var all []goroutine
	for text := range strings.SplitSeq(string(buf[:n]), "\n\n") {
		all = append(all, parseGoroutine(text))
	}
	return all
}

// findGoroutine returns the zero goroutine for one that has ended.
func findGoroutine(all []goroutine, id uint64) goroutine {
	if i := slices.IndexFunc(all, func(g goroutine) bool { return g.id == id }); i >= 0 {
		return all[i]
	}
	return goroutine{}
}

// waitsForEvent reports whether it waits for a timer, a channel or a condition.
func (g goroutine) waitsForEvent() bool {
	return slices.ContainsFunc([]string{"sleep", "chan ", "select", "sync.Cond", "sync.WaitGroup"},
		func(prefix string) bool { return strings.HasPrefix(g.state, prefix) })
}

// waitsForResource reports whether it waits for a lock or for I/O. Libraries do that briefly.
func (g goroutine) waitsForResource() bool {
	return g.state == "IO wait" || strings.Contains(g.state, "Mutex")
}

// durable reports whether only its own bubble can wake it.
func (g goroutine) durable() bool { return strings.Contains(g.state, "(durable)") }

// line returns where it is, as "file:line".
func (g goroutine) line() string {
	_, rest, _ := strings.Cut(g.text, "\n\t")
	rest, _, _ = strings.Cut(rest, "\n")
	rest, _, _ = strings.Cut(rest, " +0x")
	return rest
}

// stacks prints the first few goroutines.
func stacks(goroutines []goroutine) string {
	const most = 5
	var b strings.Builder
	for _, g := range goroutines[:min(len(goroutines), most)] {
		b.WriteString("\n" + g.text + "\n")
	}
	return b.String()
}
