//go:build !linux

package runner

import (
	"errors"
	"os/exec"
)

var errNoNamespaces = errors.New("network namespaces need Linux")

func isolate(*exec.Cmd) error { return errNoNamespaces }

// StartLoopback fails: only Linux has isolated processes.
func StartLoopback() error { return errNoNamespaces }

func onOuterNetwork(f func() error) error { return f() }
