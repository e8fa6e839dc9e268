//go:build !linux

package localuser

var lookups []lookup
