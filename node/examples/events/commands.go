package main

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

var commands = map[string]func(*client) error{"produce": (*client).produce, "consume": (*client).consume}

// client has the options of a command, and remembers which node has answered last.
type client struct {
	log      request
	brokers  []string
	current  int
	patience time.Duration
}

func runCommand(name string, args []string) error {
	c := client{patience: 30 * time.Second}
	flags := pflag.NewFlagSet(name+" TOPIC", pflag.ExitOnError)
	flags.Uint32Var(&c.log.partition, "partition", 0, "the partition of the topic (default 0)")
	flags.StringSliceVar(&c.brokers, "brokers", []string{"127.0.0.1:9180", "127.0.0.1:9181", "127.0.0.1:9182"}, "where the nodes listen")
	flags.Func("timeout", "give up if no node has served a request for this `duration` (default 30s)", func(text string) (err error) {
		c.patience, err = cli.ParseDuration(text)
		return err
	})
	if name == "consume" {
		flags.BoolVarP(&c.log.wait, "follow", "f", false, "wait for new events at the end of the log")
		flags.Func("since", "begin at this `time`, such as 2030-01-31T09:00:00Z, or so long ago, such as 90m", func(text string) (err error) {
			c.log.since, err = parseSince(text)
			return err
		})
	}
	if err := flags.Parse(args); err != nil || flags.NArg() != 1 || len(c.brokers) == 0 {
		return cmp.Or(err, fmt.Errorf("want one topic and at least one broker: see %s --help", name))
	}
	c.log.topic = flags.Arg(0)
	return commands[name](&c)
}

// parseSince begins a day at local midnight.
func parseSince(text string) (time.Time, error) {
	if day, err := time.ParseInLocation(time.DateOnly, text, time.Local); err == nil {
		return day, nil
	}
	return cli.ParseTime(text, time.Now())
}

// produce appends the lines of the standard input. Each batch has a stamp, so it is stored once however often it is sent.
// A topiclog.Producer couldn't promise that here, because it lives in one node, and this command outlives that node.
func (c *client) produce() error {
	in := bufio.NewScanner(os.Stdin)
	in.Buffer(make([]byte, maxBody), maxBody)
	in.Split(wholeLines)
	if _, err := c.repeat(http.MethodPut, c.log); err != nil {
		return err
	}
	batch, stored := c.log, 0
	for batch.writer = rand.Uint64(); in.Scan(); batch.sequence++ {
		before, err := c.repeat(http.MethodPut, c.log)
		if err != nil {
			return fmt.Errorf("only the first %d lines are stored: %w", stored, err)
		}
		batch.cursor, batch.lines = before.end, bytes.Clone(in.Bytes())
		if _, err := c.repeat(http.MethodPost, batch); err != nil {
			return fmt.Errorf("the first %d lines are stored, and some more may be: %w", stored, err)
		}
		stored += bytes.Count(batch.lines, []byte("\n"))
	}
	if errors.Is(in.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("only the first %d lines are stored: the next has more than %d bytes", stored, maxBody-1)
	}
	return in.Err()
}

// wholeLines is a bufio.SplitFunc that takes all lines that have arrived, as far as they fit into a batch.
func wholeLines(data []byte, atEOF bool) (size int, _ []byte, _ error) {
	for range storage.MaxEvents {
		length := bytes.IndexByte(data[size:], '\n') + 1
		if length == 0 {
			break
		}
		size += length
	}
	switch {
	case size > 0:
		return size, data[:size], nil
	case atEOF && len(data) > 0:
		return len(data), data, nil
	}
	return 0, nil, nil
}

// consume prints the events that the log has now, and with --follow all later ones.
func (c *client) consume() error {
	var end topiclog.Cursor
	info, err := os.Stdout.Stat()
	toTerminal := err != nil || info.Mode()&os.ModeCharDevice != 0
	for r := c.log; ; {
		page, err := c.repeat(http.MethodGet, r)
		if err != nil {
			return err
		}
		if r.cursor == (topiclog.Cursor{}) && page.partitions > 1 {
			fmt.Fprintln(os.Stderr, leftOut(r.partition, page.partitions))
		}
		if toTerminal {
			page.lines = []byte(printable(string(page.lines)))
		}
		if _, err := os.Stdout.Write(page.lines); err != nil {
			return err
		}
		if end.Epoch == 0 { // no leader has told the end yet
			end = page.end
		}
		if r.cursor = page.next; r.cursor.Offset >= end.Offset && !r.wait {
			return nil
		}
	}
}

// leftOut names the partitions of a topic other than the one that is read.
func leftOut(read uint32, count int) string {
	var ranges []string
	for _, r := range [][2]int{{0, int(read) - 1}, {int(read) + 1, count - 1}} {
		if first, last := r[0], r[1]; first == last {
			ranges = append(ranges, strconv.Itoa(first))
		} else if first < last {
			ranges = append(ranges, fmt.Sprintf("%d to %d", first, last))
		}
	}
	return fmt.Sprintf("reading only partition %d, and leaving out %s: choose one with --partition", read, strings.Join(ranges, " and "))
}

// printable quotes each line that a terminal wouldn't show as text.
func printable(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if !utf8.ValidString(line) || strings.ContainsFunc(line, func(r rune) bool { return r != '\t' && !strconv.IsGraphic(r) }) {
			lines[i] = strconv.QuoteToGraphic(line)
		}
	}
	return strings.Join(lines, "\n")
}

// refusal is an error that every node would give.
type refusal struct{ error }

// repeat moves on to the next node whenever an attempt fails.
func (c *client) repeat(method string, r request) (answer, error) {
	attempt, deadline := r, time.Now().Add(c.patience)
	if method == http.MethodPost {
		attempt.cursor = topiclog.Cursor{} // Stamp.After is only for repeats
	}
	for ; ; attempt = r {
		a, err := send(method, c.brokers[c.current], attempt)
		if err == nil || errors.As(err, &refusal{}) || time.Now().After(deadline) {
			return a, err
		}
		c.current = (c.current + 1) % len(c.brokers)
		time.Sleep(100 * time.Millisecond)
	}
}

var web = http.Client{Timeout: 2 * requestTimeout}

func send(method, broker string, r request) (a answer, _ error) {
	query := fmt.Sprintf("topic=%s&partition=%d&writer=%d&sequence=%d&cursor=%s&wait=%t",
		url.QueryEscape(r.topic), r.partition, r.writer, r.sequence, r.cursor, r.wait)
	if !r.since.IsZero() {
		query += "&since=" + r.since.UTC().Format(time.RFC3339Nano)
	}
	req, err := http.NewRequest(method, "http://"+broker+"/events?"+query, bytes.NewReader(r.lines))
	if err != nil {
		return a, refusal{err}
	}
	res, err := web.Do(req)
	if err != nil {
		return a, fmt.Errorf("%s doesn't answer: %w", broker, errors.Unwrap(err))
	}
	a.lines, err = io.ReadAll(res.Body)
	switch err = cmp.Or(err, res.Body.Close()); {
	case err != nil:
		return a, err
	case res.StatusCode == http.StatusBadRequest:
		return a, refusal{fmt.Errorf("%.999s", bytes.TrimSpace(a.lines))}
	case res.StatusCode != http.StatusOK || res.Header["End"] == nil:
		return a, fmt.Errorf("%s answers %s: %.999s", broker, res.Status, bytes.TrimSpace(a.lines))
	}
	var badCount, badNext, badEnd error
	a.partitions, badCount = strconv.Atoi(res.Header.Get("Partitions"))
	a.next, badNext = topiclog.ParseCursor(res.Header.Get("Next"))
	a.end, badEnd = topiclog.ParseCursor(res.Header.Get("End"))
	return a, cmp.Or(badCount, badNext, badEnd)
}
