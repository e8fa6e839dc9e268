package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strconv"
	"strings"
)

// What a process writes for a batch: a coverage profile, and a line of JSON for each seed.
const (
	coverSuffix = ".cover"
	seedsSuffix = ".seeds"
)

// linesShown is how many places that no seed reached are named for a package, the longest first.
const linesShown = 5

// covered returns the packages of the main module that a test runs, but for the test kit's own.
func covered(ctx context.Context, pkg string) ([]string, error) {
	const format = "{{if .Module}}{{if .Module.Main}}{{.ImportPath}}{{end}}{{end}}"
	out, err := exec.CommandContext(ctx, "go", "list", "-test", "-deps", "-f", format, pkg).Output() //nolint:gosec // the user's own package
	if err != nil {
		return nil, fmt.Errorf("list what %s depends on: %w%s", pkg, err, said(err))
	}
	packages := slices.DeleteFunc(strings.Split(string(out), "\n"), func(name string) bool {
		return name == "" || strings.Contains(name, " ") || strings.HasSuffix(name, ".test") || strings.Contains(name+"/", "/testkit/")
	})
	if len(packages) == 0 {
		packages = []string{pkg}
	}
	slices.Sort(packages)
	return slices.Compact(packages), nil
}

// coverage is what all seeds together reached.
type coverage struct {
	blocks   map[block]bool
	points   map[string]bool // of World.Sometimes
	fruitful []uint64        // parameters whose seeds reached something new
	turn     int
}

// block is a row of statements in a file. It is either run as a whole or not at all.
type block struct {
	file                   string // with the import path
	firstLine, firstColumn int
	lastLine, lastColumn   int
	statements             int
}

// parameters chooses those of the next batch: alternately new ones, which follow from the first seed, and some of an earlier batch that reached something new.
func (c *coverage) parameters(first uint64) uint64 {
	c.turn++
	if c.turn%2 == 1 || len(c.fruitful) == 0 {
		return first
	}
	return c.fruitful[len(c.fruitful)-1-(c.turn/2-1)%min(len(c.fruitful), 8)]
}

// take adds what a batch reached, and removes its files.
func (c *coverage) take(b batch) error {
	profile, err := os.ReadFile(b.files + coverSuffix)
	seeds, seedsErr := os.ReadFile(b.files + seedsSuffix)
	if err = errors.Join(err, seedsErr, os.Remove(b.files+coverSuffix), os.Remove(b.files+seedsSuffix)); err != nil {
		return err
	}
	news, err := c.add(profile, seeds)
	if news && !slices.Contains(c.fruitful, b.vary) {
		c.fruitful = append(c.fruitful, b.vary)
	}
	return err
}

// add reports whether anything is new.
func (c *coverage) add(profile, seeds []byte) (news bool, err error) {
	if c.blocks == nil {
		c.blocks, c.points = make(map[block]bool), make(map[string]bool)
	}
	for line := range bytes.Lines(profile) {
		if bytes.HasPrefix(line, []byte("mode:")) {
			continue
		}
		b, reached, err := parseBlock(strings.TrimSpace(string(line)))
		if err != nil {
			return false, err
		}
		news = news || reached && !c.blocks[b]
		c.blocks[b] = c.blocks[b] || reached
	}
	for line := range bytes.Lines(seeds) {
		var seed struct{ Reached, Unreached []string }
		if err := json.Unmarshal(line, &seed); err != nil {
			return false, fmt.Errorf("report of a seed: %w", err)
		}
		for _, point := range seed.Reached {
			news = news || !c.points[point]
			c.points[point] = true
		}
		for _, point := range seed.Unreached {
			c.points[point] = c.points[point] || false
		}
	}
	return news, nil
}

// parseBlock reads a line such as "example.com/shop/cart.go:12.20,14.3 2 1".
func parseBlock(line string) (b block, reached bool, err error) {
	colon := strings.LastIndexByte(line, ':')
	if colon < 0 {
		return b, false, fmt.Errorf("coverage profile: %q is no block", line)
	}
	var count int
	b.file = line[:colon]
	_, err = fmt.Sscanf(line[colon+1:], "%d.%d,%d.%d %d %d", &b.firstLine, &b.firstColumn, &b.lastLine, &b.lastColumn, &b.statements, &count)
	if err != nil {
		return b, false, fmt.Errorf("coverage profile: %q: %w", line, err)
	}
	return b, count > 0, nil
}

func (c *coverage) String() string {
	reached, all := 0, 0
	for b, ok := range c.blocks {
		if all += b.statements; ok {
			reached += b.statements
		}
	}
	points := 0
	for _, ok := range c.points {
		if ok {
			points++
		}
	}
	return fmt.Sprintf("reached %d of %d statements, and %d of %d points", reached, all, points, len(c.points))
}

// report says what no seed has reached.
func (c *coverage) report(w io.Writer) {
	packages := make(map[string][]block)
	for b := range c.blocks {
		packages[path.Dir(b.file)] = append(packages[path.Dir(b.file)], b)
	}
	for _, name := range slices.Sorted(maps.Keys(packages)) {
		reached, all := 0, 0
		var left []block
		for _, b := range packages[name] {
			if all += b.statements; c.blocks[b] {
				reached += b.statements
			} else {
				left = append(left, b)
			}
		}
		slices.SortFunc(left, func(a, b block) int {
			return cmp.Or(cmp.Compare(b.statements, a.statements), cmp.Compare(a.file, b.file), cmp.Compare(a.firstLine, b.firstLine), cmp.Compare(a.firstColumn, b.firstColumn))
		})
		var places []string
		for _, b := range left[:min(len(left), linesShown)] {
			places = append(places, path.Base(b.file)+":"+strconv.Itoa(b.firstLine)+"-"+strconv.Itoa(b.lastLine))
		}
		text := ""
		if len(places) > 0 {
			text = fmt.Sprintf(", no seed reached %d places, such as %s", len(left), strings.Join(places, ", "))
		}
		_, _ = fmt.Fprintf(w, "soak: %5.1f %% of %s%s\n", 100*float64(reached)/float64(max(all, 1)), name, text)
	}
	for _, point := range slices.Sorted(maps.Keys(c.points)) {
		if !c.points[point] {
			_, _ = fmt.Fprintf(w, "soak: no seed reached %q\n", point)
		}
	}
}
