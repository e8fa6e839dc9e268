package run

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/ask"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

const (
	devRefresh     = time.Second            // between two requests for the status
	devResizeCheck = 100 * time.Millisecond // between two looks at the terminal's size
)

// clusterView is what dev shows: the status of the cluster, or why there is none yet.
type clusterView struct {
	status *client.Status
	err    error
	visits int64    // of the demo page
	down   []uint64 // the nodes that a user has stopped or killed
}

// display shows views: on a terminal as a live table, elsewhere whatever changes.
type display interface {
	draw(v clusterView) error
	close()
}

// show displays the status until ctx ends or a node stops.
func (c *cluster) show(ctx context.Context, a program) error {
	out := c.display(a)
	defer out.close()
	created := make(chan error, 1)
	go func() { created <- c.createTopic(ctx) }()
	views := make(chan clusterView)
	go c.watch(ctx, views)
	resized := time.NewTicker(devResizeCheck)
	defer resized.Stop()
	last := clusterView{err: fmt.Errorf("the nodes start")}
	for {
		select {
		case last = <-views:
		case <-resized.C:
		case err := <-created:
			if err != nil && ctx.Err() == nil {
				return err
			}
			continue
		case err := <-c.failed:
			return fmt.Errorf("%w%s", stopReason(err), c.hint())
		case <-ctx.Done():
			out.close()
			return c.checkAtEnd(ctx)
		}
		if err := out.draw(last); err != nil {
			return err
		}
	}
}

// watch sends a view every devRefresh until ctx ends.
func (c *cluster) watch(ctx context.Context, views chan<- clusterView) {
	refresh := time.NewTicker(devRefresh)
	defer refresh.Stop()
	for {
		v := clusterView{}
		if v.status, v.err = c.client.Status(ctx); v.err != nil {
			if _, err := c.client.Ready(ctx); err != nil {
				v.err = err // names what the nodes wait for
			}
		}
		if v.err == nil {
			v.visits = c.visit(ctx)
		}
		for _, n := range c.Nodes().Nodes {
			if !n.Running {
				v.down = append(v.down, n.ID)
			}
		}
		select {
		case views <- v:
		case <-ctx.Done():
			return
		}
		select {
		case <-refresh.C:
		case <-ctx.Done():
			return
		}
	}
}

func (c *cluster) display(a program) display {
	// Logs on the same terminal would be written over the table.
	if f, ok := a.Out.(*os.File); ok && command.Terminal(f) && !c.options.verbose {
		return newLiveTable(f, func() (int, int, error) { return term.GetSize(int(f.Fd())) }, func(v clusterView, width int) (string, string) {
			return c.render(a, v, width)
		})
	}
	return &changeLog{out: a.Out, render: func(v clusterView) string {
		body, footer := c.render(a, v, 0)
		return body + "\n" + footer + "\n"
	}}
}

// render returns a view as text, its tables at most width columns wide where that is not 0, and a line to stand below it.
func (c *cluster) render(a program, v clusterView, width int) (body, footer string) {
	var b bytes.Buffer
	if len(v.down) > 0 {
		fmt.Fprintf(&b, "down: %s  start again: %s dev restart %d\n", plural.Nodes(v.down), command.Escape(c.app.Name), v.down[0])
	}
	switch {
	case v.err == nil:
		ask.StatusTables(&b, v.status, c.admin, width, a.Color)
	case len(v.down) == 0:
		fmt.Fprintf(&b, "forming a cluster of %d nodes: %v\n", c.options.nodes, v.err)
	case len(v.down) < c.options.nodes:
		fmt.Fprintf(&b, "no status: %v\n", v.err)
	}
	if width > 0 && v.visits > 0 { // only in the live table, because it changes all the time
		fmt.Fprintf(&b, "\npage home was visited %d times\n", v.visits)
	}
	link := consoleLink(c.admin[1], c.nodes[0].config)
	return b.String(), fmt.Sprintf("console: %s  stop: Ctrl-C  state: %s", link, c.options.dataDir)
}

// changeLog writes a view whenever it differs from the one before in more than indexes, which rise all the time.
type changeLog struct {
	out    io.Writer
	render func(clusterView) string
	last   string // what was written last, without indexes
}

func (l *changeLog) draw(v clusterView) error {
	key := v
	if v.status != nil {
		status := *v.status
		status.Nodes = append([]client.Node(nil), status.Nodes...)
		for i := range status.Nodes {
			status.Nodes[i].AppliedIndex = 0
		}
		key.status = &status
	}
	text := l.render(key)
	if text == l.last {
		return nil
	}
	separator := "\n"
	if l.last == "" {
		separator = ""
	}
	l.last = text
	_, err := io.WriteString(l.out, separator+l.render(v))
	return err
}

func (l *changeLog) close() {}

// Escape sequences of terminals (ECMA-48 and xterm).
const (
	enterAlternateScreen = "\x1b[?1049h\x1b[?25l" // and hide the cursor
	leaveAlternateScreen = "\x1b[?25h\x1b[?1049l"
	cursorHome           = "\x1b[H"
	clearLineRest        = "\x1b[K"
	clearScreenRest      = "\x1b[J"
	resetColor           = "\x1b[0m"
)

// liveTable draws views over each other on the alternate screen of a terminal, fitted to its size. What the terminal showed before
// is back after close.
type liveTable struct {
	out    io.Writer
	size   func() (width, height int, err error)
	render func(v clusterView, width int) (body, footer string)
	open   bool
	last   string // what is on the screen
}

func newLiveTable(out io.Writer, size func() (int, int, error), render func(clusterView, int) (string, string)) *liveTable {
	return &liveTable{out: out, size: size, render: render}
}

func (t *liveTable) draw(v clusterView) error {
	width, height, err := t.size()
	if err != nil || width <= 0 || height <= 0 {
		width, height = 80, 24
	}
	body, footer := t.render(v, width)
	text := cursorHome + strings.Join(fitScreen(body, footer, width, height), clearLineRest+"\n") + clearLineRest + clearScreenRest
	if text == t.last {
		return nil
	}
	t.last = text
	if !t.open {
		t.open = true
		text = enterAlternateScreen + text
	}
	_, err = io.WriteString(t.out, text)
	return err
}

func (t *liveTable) close() {
	if t.open {
		t.open = false
		_, _ = io.WriteString(t.out, leaveAlternateScreen+"stopping the nodes\n") // a terminal that is gone needs no restoring
	}
}

// fitScreen returns at most height lines of at most width columns: the body, as much of it as fits, and the footer below it.
func fitScreen(body, footer string, width, height int) []string {
	lines := strings.Split(strings.TrimRight(body, "\n"), "\n")
	if room := max(height-2, 0); len(lines) > room { // an empty line and the footer
		hidden := len(lines) - max(room-1, 0)
		lines = append(lines[:max(room-1, 0)], fmt.Sprintf("… %d more lines: make the window taller", hidden))
	}
	lines = append(lines, "", footer)
	lines = lines[max(len(lines)-height, 0):]
	for i, line := range lines {
		lines[i] = clipLine(line, width)
	}
	return lines
}

// clipLine cuts a line to width columns. Color sequences take no room and are kept.
func clipLine(line string, width int) string {
	var b strings.Builder
	column, visible := 0, visibleWidth(line)
	for rest := line; rest != ""; {
		if n := colorSequence(rest); n > 0 {
			b.WriteString(rest[:n])
			rest = rest[n:]
			continue
		}
		r, n := utf8.DecodeRuneInString(rest)
		if visible > width && column == width-1 {
			b.WriteString("…" + resetColor)
			break
		}
		b.WriteRune(r)
		rest = rest[n:]
		column++
	}
	return b.String()
}

func visibleWidth(line string) int {
	width := 0
	for rest := line; rest != ""; {
		if n := colorSequence(rest); n > 0 {
			rest = rest[n:]
			continue
		}
		_, n := utf8.DecodeRuneInString(rest)
		rest = rest[n:]
		width++
	}
	return width
}

// colorSequence returns the length of the color sequence at the start of s, 0 where there is none.
func colorSequence(s string) int {
	if !strings.HasPrefix(s, "\x1b[") {
		return 0
	}
	return strings.IndexByte(s, 'm') + 1
}
