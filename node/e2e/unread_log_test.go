//go:build long

package e2e

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

func TestNodeWorksWhileNobodyReadsItsLog(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(r, w *os.File){
		"closed pipe": func(r, _ *os.File) { r.Close() },
		"full pipe":   func(_, w *os.File) { go w.Write(make([]byte, 8<<20)) },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 1)
			m := c.members[0]
			writeFile(t, m.config, []byte(m.yaml()))
			path, notBuilt := program()
			r, w, err := os.Pipe()
			if err := errors.Join(notBuilt, err); err != nil {
				t.Fatal(err)
			}
			defer w.Close()
			defer r.Close()
			spoil(r, w)
			ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
			defer cancel()
			cmd := exec.CommandContext(ctx, path, "run", "--config", m.config)
			cmd.Dir, cmd.Stderr = c.dir, w
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			c.ready(m)
			if err := errors.Join(cmd.Process.Signal(syscall.SIGTERM), cmd.Wait()); err != nil {
				t.Fatal(err)
			}
		})
	}
}
