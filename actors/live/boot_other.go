//go:build !linux && !darwin && !windows

package live

import "time"

// BootClock reports whether [Env.Boot] counts the time that the machine was suspended.
const BootClock = false

var processStart = time.Now()

func bootTime() time.Duration { return time.Since(processStart) }
