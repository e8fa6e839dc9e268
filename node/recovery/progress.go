package recovery

import (
	"fmt"
	"time"
)

// Survivor names the data directory of a stopped node.
type Survivor struct {
	DataDir string
	NodeID  uint64
	Now     time.Time
	// Progress may be nil. It is called often, and must return quickly.
	Progress func(Progress)
}

// Progress says what a recovery is doing.
type Progress struct {
	// Step is a text for people, such as "copying group cart.7.3 (4 of 16)".
	Step string
	// Bytes is how much it has read from states and exports in all its steps so far.
	Bytes int64
}

func (from Survivor) open() (*dataDirectory, error) {
	dir, err := openDataDirectory(from.DataDir, from.NodeID, from.Now)
	if err == nil {
		dir.progress.report = from.Progress
	}
	return dir, err
}

// progressMeter reports each step, and counts the bytes that are written to it.
type progressMeter struct {
	report func(Progress) // may be nil
	at     Progress
}

func (m *progressMeter) begin(step string) {
	m.at.Step = step
	m.show()
}

func (m *progressMeter) beginGroup(verb, group string, done, total int) {
	m.begin(fmt.Sprintf("%s group %s (%d of %d)", verb, group, done+1, total))
}

func (m *progressMeter) Write(b []byte) (int, error) {
	m.at.Bytes += int64(len(b))
	m.show()
	return len(b), nil
}

func (m *progressMeter) show() {
	if m.report != nil {
		m.report(m.at)
	}
}
