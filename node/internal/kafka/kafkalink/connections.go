package kafkalink

import "cmp"

const (
	// connectionBytes is the memory of an ordinary connection with TLS.
	connectionBytes = 64 << 10
	// mostConnections bounds the default, because the server looks at each connection four times a second.
	mostConnections = 1 << 16
	// unknownMemory stands in on a system that doesn't tell its memory.
	unknownMemory = 1 << 30
)

// MaxConnections returns how many clients may be signed in at a node. By default they get a quarter of its memory.
// Even with a setting they get at most two thirds of the descriptors for connections, which leaves room for those that
// are signing in, and for the admin API.
func MaxConnections(setting int, memory uint64, descriptors int) int {
	byMemory := int(min(cmp.Or(memory, unknownMemory)/4/connectionBytes, mostConnections))
	return max(min(cmp.Or(setting, byMemory), descriptors*2/3), 1)
}

// WithLobby returns how many connections a server has open at most. An eighth more than may be signed in can be on
// their way in or out.
func WithLobby(signedIn int) int { return signedIn + signedIn/8 + 1 }
