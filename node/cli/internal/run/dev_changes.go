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
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// devProgramFile describes the program that last used a directory, in the JSON that nodes of all versions exchange.
const devProgramFile = "program.json"

// compareProgram prints how the program differs from the last one in the directory, and takes its place there.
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
	if err := wholefile.Replace(wholefile.File{Path: file, Data: schema.Encode(c.changes.Next), Mode: 0o600}); err != nil {
		return fmt.Errorf("keep the description of the program: %w", err)
	}
	return nil
}

// checkData prints which stored runs, states and pending work don't fit the program. The cluster must have settled.
func (c *cluster) checkData(ctx context.Context) {
	c.printFindings("compared with the data in this directory:", c.changes.Data(ctx, c.client))
}

func (c *cluster) printFindings(heading string, all []deploycheck.Finding) {
	if len(all) > 0 {
		c.notify("%s", heading)
	}
	for _, f := range all {
		c.notify("%-9s  %s", f.Severity, command.Escape(f.String()))
	}
}
