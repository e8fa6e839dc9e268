package runplan

import (
	"fmt"
	"io"
	"math"
	"os"
)

// Checked is a plan that was read to its end and found sound. It keeps the lines in a private temporary file, so they
// take no memory, may come from a pipe, and can't change between the check and their use.
type Checked struct {
	Header
	// Planned counts the runs to which the plan is to be applied, and LeftOut the others.
	Planned, LeftOut int

	file *os.File
}

// Check reads a whole plan. It puts its copy into spareDir if the system's temporary directory can't be written, as in
// many containers. The caller must close the result.
func Check(in io.Reader, spareDir string) (*Checked, error) {
	const pattern = ".rivven-plan-*"
	file, err := os.CreateTemp("", pattern)
	if err != nil {
		file, err = os.CreateTemp(spareDir, pattern)
	}
	if err != nil {
		return nil, fmt.Errorf("set TMPDIR to a directory that can take a copy of it: %w", err)
	}
	_ = os.Remove(file.Name()) // so that a kill leaves nothing behind; on Windows only Close can remove it
	p := &Checked{file: file}
	p.Header, err = read(io.TeeReader(in, file), func(l Line) error {
		if l.IsPlanned() {
			p.Planned++
		} else {
			p.LeftOut++
		}
		return nil
	})
	if err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// EachPlanned calls visit for the planned runs in their order, until it returns an error.
func (p *Checked) EachPlanned(visit func(Line) error) error {
	_, err := read(io.NewSectionReader(p.file, 0, math.MaxInt64), func(l Line) error {
		if !l.IsPlanned() {
			return nil
		}
		return visit(l)
	})
	return err
}

// Close removes the copy.
func (p *Checked) Close() {
	_ = p.file.Close() // its content is no longer needed
	_ = os.Remove(p.file.Name())
}
