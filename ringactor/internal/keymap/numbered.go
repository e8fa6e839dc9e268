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

// Overlapping returns the partitions of a kind with otherCount partitions that share keys with a partition of the same
// kind with count partitions. For example, the keys of partition 1 of 6 are in the partitions 1, 7, 13 and 19 of 24.
func Overlapping(index, count, otherCount uint32) (others []uint32) {
	step := max(count, 1) // becomes the greatest common divisor
	for rest := otherCount; rest > 0; {
		step, rest = rest, step%rest
	}
	for other := index % step; other < otherCount; other += step {
		others = append(others, other)
	}
	return others
}
