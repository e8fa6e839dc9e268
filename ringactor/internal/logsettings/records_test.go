package logsettings

import (
	"encoding/hex"
	"testing"
)

// These ids are stored, so their meanings never change.
func TestStoredIDsKeepTheirMeaning(t *testing.T) {
	const random = "000102030405060708"
	for _, tc := range []struct {
		end                     string
		hasRecords, isCompacted bool
		hash                    string
	}{
		{"090a0b0c0d0e01", false, false, XXH64},
		{"f59c1ec04d5e00", false, false, XXH64},
		{"f59c1ec04d5e01", true, false, XXH64},
		{"f59c1ec04d5e02", true, true, XXH64},
		{"f59c1ec04d5e03", true, false, Murmur2},
		{"f59c1ec04d5e04", true, true, Murmur2},
		{"f59c1ec04d5e05", false, false, XXH64},
		{"f59c1ec04d5e11", false, false, XXH64},
	} {
		text := random + tc.end
		id, _ := hex.DecodeString(text)
		if HasRecords(id) != tc.hasRecords || HasRecordsHex(text) != tc.hasRecords {
			t.Errorf("%s: want records %t", text, tc.hasRecords)
		}
		if IsCompacted(id) != tc.isCompacted || IsCompactedHex(text) != tc.isCompacted || KeyHashOf(id) != tc.hash {
			t.Errorf("%s: want compaction %t and the hash %s", text, tc.isCompacted, tc.hash)
		}
	}
}
