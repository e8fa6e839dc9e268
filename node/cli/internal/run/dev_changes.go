package run

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/internal/status/schema"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/deploycheck"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// devProgramFile describes the program that last used a directory, in the JSON that nodes of all versions exchange.
const devProgramFile = "program.json"

// compareProgram prints how the program differs from the last one in the directory, and takes its place there.
// A program whose types conflict does so only once the nodes serve it, or the corrected one would be compared with it.
func (c *cluster) compareProgram() error {
	if len(c.kinds) == 0 {
		return nil
	}
	file := filepath.Join(c.options.dataDir, devProgramFile)
	c.changes.Next = ringactor.InspectProgram(c.kinds)
	old, err := os.ReadFile(file) //nolint:gosec // a path of the caller's own
	if err == nil {
		err = json.Unmarshal(old, &c.changes.Old)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		c.changes.Old = nil
		c.notify("warning: the program isn't compared with the last one, because %s can't be read: %s", devProgramFile, command.Escape(err.Error()))
	}
	c.printFindings("compared with the program that last used this directory:", c.changes.Programs())
	for i := range c.changes.Old {
		old := &c.changes.Old[i]
		if next := schema.Find(c.changes.Next, old.Name); next != nil && len(schema.Conflicts(old, next)) > 0 {
			return nil
		}
	}
	return c.keepProgram()
}

func (c *cluster) keepProgram() error {
	if len(c.kinds) == 0 {
		return nil
	}
	file := filepath.Join(c.options.dataDir, devProgramFile)
	if err := wholefile.Replace(wholefile.File{Path: file, Data: schema.Encode(c.changes.Next), Mode: 0o600}); err != nil {
		return fmt.Errorf("keep the description of the program: %w", err)
	}
	return nil
}

// checkData prints which stored runs, states and pending work don't fit the program. The cluster must have settled.
func (c *cluster) checkData(ctx context.Context) {
	if err := c.keepProgram(); err != nil {
		c.notify("warning: %s", command.Escape(err.Error()))
	}
	c.printFindings("compared with the data in this directory:", c.changes.Data(ctx, c.client))
}

// printConflict says how to go on if the nodes don't serve a kind because of its types, and reports whether it has.
func (c *cluster) printConflict(s *client.Status) bool {
	if s == nil {
		return false
	}
	for _, f := range s.Diagnosis.Findings {
		if f.Cause == client.CauseProgramsConflict {
			c.notify("error: %s", command.Escape(f.Message))
			c.notify("%s; or start afresh by deleting %s", command.Escape(f.NextStep), command.Escape(c.options.dataDir))
			return true
		}
	}
	return false
}

func (c *cluster) printFindings(heading string, all []deploycheck.Finding) {
	if len(all) > 0 {
		c.notify("%s", heading)
	}
	for _, f := range all {
		c.notify("%-9s  %s", f.Severity, command.Escape(f.String()))
	}
}
