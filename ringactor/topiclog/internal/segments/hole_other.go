//go:build !linux

package segments

import (
	"errors"
	"os"
)

func punchHole(*os.File, int64, int64) error { return errors.ErrUnsupported }

func dropCache(*os.File, int64, int64) error { return errors.ErrUnsupported }
