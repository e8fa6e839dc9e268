//go:build !linux

package distance

import "errors"

// Impose fails, because a distance needs Linux.
func Impose(Distance) (*Meter, error) { return nil, errors.New("a distance needs Linux") }
