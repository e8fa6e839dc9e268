package saved

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/recovery"
)

// ForRepair calls use with a backup as a node reads it, which is neither compressed nor encrypted. Of a
// restore point it has only the kinds that lostKinds returns.
func (s *Source) ForRepair(ctx context.Context, program *command.Program, from string, lostKinds func() ([]string, error), use func(io.ReaderAt) error) error {
	if IsDestination(from) {
		p, err := s.Open(ctx, program, from)
		if err != nil {
			return err
		}
		kinds, err := lostKinds()
		if err != nil {
			return err
		}
		return s.withTemp(func(w io.Writer) error { return p.Save(ctx, w, kinds) }, use)
	}
	f, err := os.Open(from) //nolint:gosec // a path of the operator's own
	if err != nil {
		return command.Usage("read the backup: %w", err)
	}
	defer func() { _ = f.Close() }() // it was only read
	if _, err := f.ReadAt(make([]byte, 1), 0); err != nil {
		return command.Usage("the backup %s must be a file that is not empty: %w", f.Name(), err)
	}
	_, packed := recovery.NewReader(f)
	return s.ReadFile(ctx, from, func(in io.Reader) error {
		if packed == nil {
			return use(f)
		}
		return s.withTemp(func(w io.Writer) error {
			_, err := io.Copy(w, in)
			return err
		}, use)
	})
}

func (s *Source) withTemp(write func(io.Writer) error, use func(io.ReaderAt) error) (err error) {
	f, err := os.CreateTemp(s.tempDir, "rivven-backup-*")
	if err != nil {
		return command.Usage("%w: choose another --temp-dir", err)
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	buffered := bufio.NewWriter(f)
	if err := errors.Join(write(buffered), buffered.Flush()); err != nil {
		return err
	}
	return use(f)
}
