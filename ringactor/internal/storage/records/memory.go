package records

// HeapBytes estimates how much heap an allocation of the given number of bytes takes. Go rounds a small allocation up
// by as much as an eighth, and a large one to whole pages.
func HeapBytes(data int) int64 {
	const largest, page, word = 32 << 10, 8 << 10, 16
	if data > largest {
		return int64((data + page - 1) / page * page)
	}
	return int64(min((data+data/8+word-1)/word*word, largest))
}
