package mutants

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Mutant is one known bug that the test kit must find.
type Mutant struct {
	Name string
	// Breaks describes the bug in a sentence.
	Breaks string
	// Hunt names the test that looks for it: "bank" in package worlds, or "scenarios/locks" in package scenarios. It is
	// a subtest of TestHunt, unless hunts_test.go lists another test for it. "TestWorkloads:NAME" is a row of that test.
	Hunt string
	// CaughtBy are the invariants of which one must fail.
	CaughtBy []string
	// Seeds and Budget bound the hunt; no seed begins when the time is over.
	Seeds  int
	Budget time.Duration
	Edits  []Edit
}

// Edit replaces a piece of a file.
type Edit struct {
	File            string // from the module's root
	Search, Replace string
}

// Lines that divide a file of testdata.
const (
	fileMark    = "--- "
	searchMark  = "@@ instead of"
	replaceMark = "@@ put"
	endMark     = "@@ end"
)

// Read reads a mutant from a file, which is named for it.
func Read(path string) (m *Mutant, err error) {
	f, err := os.Open(path) //nolint:gosec // a file of the test's own
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	p := &fileReader{m: &Mutant{Name: strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))}}
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		if err := p.line(lines.Text()); err != nil {
			return nil, fmt.Errorf("mutant %s: %w", p.m.Name, err)
		}
	}
	if err := errors.Join(lines.Err(), p.end()); err != nil {
		return nil, fmt.Errorf("mutant %s: %w", p.m.Name, err)
	}
	return p.m, nil
}

// fileReader takes a file line by line.
type fileReader struct {
	m    *Mutant
	file string
	in   string // the mark of the piece that is being read
	edit Edit
}

func (p *fileReader) line(text string) error {
	switch {
	case text == searchMark && p.in == "" && p.file != "":
		p.in, p.edit = searchMark, Edit{File: p.file}
	case text == replaceMark && p.in == searchMark:
		p.in = replaceMark
	case text == endMark && p.in == replaceMark:
		p.in = ""
		p.m.Edits = append(p.m.Edits, p.edit)
	case p.in == searchMark:
		p.edit.Search += text + "\n"
	case p.in == replaceMark:
		p.edit.Replace += text + "\n"
	case strings.HasPrefix(text, fileMark):
		p.file = strings.TrimPrefix(text, fileMark)
	case text != "":
		return p.field(text)
	}
	return nil
}

func (p *fileReader) field(text string) (err error) {
	key, value, _ := strings.Cut(text, ": ")
	m := p.m
	switch key {
	case "breaks":
		m.Breaks = value
	case "hunt":
		m.Hunt = value
	case "caught by":
		m.CaughtBy = strings.Split(value, "; ")
	case "seeds":
		m.Seeds, err = strconv.Atoi(value)
	case "budget":
		m.Budget, err = time.ParseDuration(value)
	default:
		err = fmt.Errorf("line %q is no field", text)
	}
	return err
}

func (p *fileReader) end() error {
	m := p.m
	if p.in != "" {
		return fmt.Errorf("an edit of %s has no end", p.file)
	}
	if m.Breaks == "" || m.Hunt == "" || len(m.CaughtBy) == 0 || m.Seeds < 1 || m.Budget <= 0 || len(m.Edits) == 0 {
		return errors.New("want breaks, hunt, caught by, seeds, budget and at least one edit")
	}
	return nil
}

// edit returns the edited files below root. Each piece must occur exactly once in what the edits before it left.
func (m *Mutant) edit(root string) (map[string]string, error) {
	texts := make(map[string]string)
	for _, e := range m.Edits {
		text, edited := texts[e.File]
		if !edited {
			var err error
			if text, err = readSource(root, e.File); err != nil {
				return nil, fmt.Errorf("mutant %s: %w", m.Name, err)
			}
		}
		if n := strings.Count(text, e.Search); n != 1 {
			return nil, fmt.Errorf("mutant %s no longer applies: %s has this piece %d times, want once; adapt the mutant to the present code:\n%s", m.Name, e.File, n, e.Search)
		}
		texts[e.File] = strings.Replace(text, e.Search, e.Replace, 1)
	}
	return texts, nil
}
