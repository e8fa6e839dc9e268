//go:build !unix

package runner

import (
	"errors"
	"fmt"
	"os"
)

// Freeze fails, because only Unix can stop a process without ending it.
func Freeze(*os.Process) error { return fmt.Errorf("freezing a process: %w", errors.ErrUnsupported) }
