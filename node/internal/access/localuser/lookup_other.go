//go:build !linux && !darwin && !freebsd && !windows

package localuser

var lookups []lookup
