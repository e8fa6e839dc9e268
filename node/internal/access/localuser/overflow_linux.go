package localuser

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// unmappedID is the id under which the kernel shows all users that this process's namespace doesn't map, or "" if it
// maps all. A node that has this id itself would otherwise take every user of the host for its own.
var unmappedID = sync.OnceValue(func() string {
	mapping, _ := os.ReadFile("/proc/self/uid_map")
	overflow, _ := os.ReadFile("/proc/sys/kernel/overflowuid")
	return unmappedIDOf(string(mapping), string(overflow))
})

// unmappedIDOf takes the content of the two files, which is empty if they can't be read.
func unmappedIDOf(mapping, overflow string) string {
	if slices.Equal(strings.Fields(mapping), []string{"0", "0", "4294967295"}) {
		return ""
	}
	if id := strings.TrimSpace(overflow); id != "" {
		return id
	}
	return "65534"
}

// linuxUser trusts nobody with the id that stands for many.
func linuxUser(id uint32) User {
	name := strconv.FormatUint(uint64(id), 10)
	isOwn := id == 0 || id == uint32(os.Geteuid())
	return User{Name: name, IsTrusted: isOwn && name != unmappedID()}
}
