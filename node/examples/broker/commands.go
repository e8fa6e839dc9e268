package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/cli"
)

const (
	// A batch that is almost full still has room for the longest line.
	batchSize, maxLine = 64 << 10, 512 << 10

	attemptTimeout = 15 * time.Second
	retryPause     = 50 * time.Millisecond
)

// client runs the commands produce and consume.
type client struct {
	brokers []string // the first one is in use
	topic   string
	timeout time.Duration
	offsets bool
	out     *bufio.Writer
}

func runClient(ctx context.Context, command string, args []string) error {
	c := &client{out: bufio.NewWriter(os.Stdout), timeout: 30 * time.Second}
	flags := flag.NewFlagSet(command+" TOPIC", flag.ExitOnError)
	brokers := flags.String("brokers", "127.0.0.1:8080,127.0.0.1:8081,127.0.0.1:8082", "addresses of the nodes")
	flags.Func("timeout", "the `duration` for which to repeat a request that fails (default 30s)", func(text string) (err error) {
		c.timeout, err = cli.ParseDuration(text)
		return err
	})
	flags.BoolVar(&c.offsets, "offsets", false, "print the partition and the offset of each line")
	_ = flags.Parse(args) // exits after an error
	if c.topic = flags.Arg(0); c.topic != "" {
		_ = flags.Parse(flags.Args()[1:])
	}
	if c.topic == "" || flags.NArg() > 0 {
		return fmt.Errorf("want one topic, as in %q", command+" orders")
	}
	c.brokers = strings.Split(*brokers, ",")
	if command == "produce" {
		return c.produce(ctx, bufio.NewReaderSize(os.Stdin, maxLine+1))
	}
	info, err := os.Stdout.Stat()
	return c.consume(ctx, err == nil && info.Mode()&os.ModeCharDevice != 0)
}

// produce sends batches of lines to the partitions in turn. A batch with an unknown outcome is sent again, with
// the same writer and sequence, so that it is stored once.
func (c *client) produce(ctx context.Context, in *bufio.Reader) error {
	partitions, _, err := c.request(ctx, http.MethodPut, "", nil)
	for writer, sequence := rand.Uint64(), uint64(0); err == nil; sequence++ {
		var batch []byte
		if batch, err = readBatch(in); len(batch) == 0 {
			break
		}
		p := sequence % partitions
		offset, _, failed := c.request(ctx, http.MethodPost, fmt.Sprintf("/%d?writer=%d&sequence=%d", p, writer, sequence), batch)
		if failed != nil {
			return failed
		}
		for range bytes.Lines(batch) {
			if c.offsets {
				_, _ = fmt.Fprintln(c.out, p, offset) // Flush reports it
			}
			offset++
		}
		if err := c.out.Flush(); err != nil {
			return err
		}
	}
	if errors.Is(err, errEndOfInput) {
		return nil
	}
	return err
}

// errEndOfInput differs from io.EOF, which a broken connection also returns.
var errEndOfInput = errors.New("end of input")

// readBatch waits for one line, and adds those that have already arrived. It may return lines with an error.
func readBatch(in *bufio.Reader) (batch []byte, _ error) {
	for {
		line, err := in.ReadSlice('\n')
		switch {
		case errors.Is(err, io.EOF):
			return append(batch, line...), errEndOfInput
		case errors.Is(err, bufio.ErrBufferFull):
			return batch, fmt.Errorf("a line has more than %d bytes: only the lines before it are stored", maxLine)
		case err != nil:
			return batch, err
		}
		batch = append(batch, line...)
		if arrived, _ := in.Peek(in.Buffered()); len(batch) >= batchSize || !bytes.Contains(arrived, newline) {
			return batch, nil
		}
	}
}

// consume prints one partition after the other, each up to its high watermark.
func (c *client) consume(ctx context.Context, toTerminal bool) error {
	partitions, _, err := c.request(ctx, http.MethodGet, "", nil)
	for p, offset := uint64(0), uint64(0); err == nil && p < partitions; {
		high, lines, failed := c.request(ctx, http.MethodGet, fmt.Sprintf("/%d/%d", p, offset), nil)
		if toTerminal {
			lines = bytes.Map(withoutControl, lines)
		}
		for line := range bytes.Lines(lines) {
			if c.offsets {
				_, _ = fmt.Fprintf(c.out, "%d %d ", p, offset)
			}
			_, _ = c.out.Write(line) // Flush reports it
			offset++
		}
		if offset >= high {
			p, offset = p+1, 0
		}
		err = errors.Join(failed, c.out.Flush())
	}
	return err
}

// withoutControl keeps events from sending commands to a terminal.
func withoutControl(r rune) rune {
	if unicode.IsControl(r) && r != '\n' && r != '\t' {
		return unicode.ReplacementChar
	}
	return r
}

// request tries one node after the other. It returns the number with which every answer begins, and the further lines.
func (c *client) request(ctx context.Context, method, path string, body []byte) (number uint64, lines []byte, _ error) {
	for began := time.Now(); ; c.brokers = append(c.brokers[1:], c.brokers[0]) {
		status, answer, err := attempt(ctx, method, "http://"+c.brokers[0]+"/topics/"+url.PathEscape(c.topic)+path, body)
		if err == nil {
			first, lines, _ := bytes.Cut(answer, newline)
			number, err := strconv.ParseUint(string(first), 10, 64)
			return number, lines, err
		}
		if status/100 == 4 || time.Since(began) >= c.timeout || live.Sleep(ctx, nil, retryPause) != nil {
			return 0, nil, err
		}
	}
}

func attempt(ctx context.Context, method, address string, body []byte) (status int, answer []byte, _ error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil {
		return http.StatusBadRequest, nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = response.Body.Close() }()
	if answer, err = io.ReadAll(response.Body); err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%.500s", bytes.TrimSpace(answer))
	}
	return response.StatusCode, answer, err
}
