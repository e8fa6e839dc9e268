package live

import (
	"time"

	"golang.org/x/sys/windows"
)

// BootClock reports whether [Env.Boot] counts the time that the machine was suspended.
const BootClock = true

// GetTickCount64 continues while the machine is suspended. Its resolution is 10 to 16 ms.
func bootTime() time.Duration { return windows.DurationSinceBoot() }
