//go:build linux || darwin || freebsd

package localuser

import (
	"os"
	"strconv"
)

func userWithID(id uint32) User {
	return User{
		Name:      strconv.FormatUint(uint64(id), 10),
		IsTrusted: id == 0 || id == uint32(os.Geteuid()),
	}
}
