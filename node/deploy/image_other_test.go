//go:build long && !linux

package deploy_test

import "testing"

func runInImage(*testing.T, string, string) {}
