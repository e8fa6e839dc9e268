// Package otheruser lets a test on Linux connect to its own servers as another user of the machine.
package otheruser
