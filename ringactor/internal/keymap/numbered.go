package keymap

import (
	"strconv"
	"strings"
)

const numberedPrefix = "$partition/"

// NumberedKey returns the key that names a partition of a kind with one actor for each partition.
func NumberedKey(partition uint32) string {
	return numberedPrefix + strconv.FormatUint(uint64(partition), 10)
}

// PartitionOrNumberOf is [PartitionOf] for such a kind. For a [NumberedKey] it returns the number, even if there are fewer partitions.
func PartitionOrNumberOf(key string, partitions uint32) uint32 {
	if digits, ok := strings.CutPrefix(key, numberedPrefix); ok {
		if number, err := strconv.ParseUint(digits, 10, 32); err == nil {
			return uint32(number)
		}
	}
	return PartitionOf(key, partitions)
}
