package policy

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

// The letters of a census: a, b and m encrypt, and m has moved. p is a without keys, and s is a with a
// shorter keep. - has no settings, and ? doesn't answer.
var letters = map[rune]Settings{
	'a': {TargetOf("/one", []string{"a"}), time.Minute, time.Hour},
	'b': {TargetOf("/one", []string{"b"}), time.Minute, time.Hour},
	'm': {TargetOf("/two", []string{"a"}), time.Minute, time.Hour},
	'p': {TargetOf("/one", nil), time.Minute, time.Hour},
	's': {TargetOf("/one", []string{"a"}), time.Minute, time.Minute},
}

func censusOf(text string) (c Census) {
	for i, letter := range text {
		c = append(c, Node{ID: uint64(i + 1), Voter: i < 3, Silent: letter == '?', Settings: letters[letter]})
	}
	return c
}

func ExampleCensus_Differences() {
	fmt.Println(censusOf("ap?-p").Differences(letters['a']))
	// Output: [{no backup.to [4]} {no backup.encrypt_to [2 5]}]
}

func TestDecide(t *testing.T) {
	for _, c := range []struct {
		present rune
		e       Encryption
		nodes   string
		want    rune
		writer  uint64 // while node 1 leads
		err     error
	}{
		{'-', Preferred, "p--", '-', 0, ErrTooFew},
		{'-', Preferred, "p??", '-', 0, ErrTooFew},
		{'-', Preferred, "pp-", 'p', 1, nil},
		{'-', Preferred, "ppa", 'a', 3, nil},
		{'-', Preferred, "maa", 'a', 2, nil},
		{'-', Required, "p", '-', 0, ErrUnencrypted},
		{'-', Waived, "p", 'p', 1, nil},
		{'a', Required, "baa", 'a', 2, nil},
		{'a', Required, "?aa", 'a', 1, nil},
		{'a', Required, "abb", 'b', 2, nil},
		{'a', Required, "mm?", 'm', 1, nil},
		{'a', Required, "mmm----", 'm', 1, nil},
		{'a', Required, "m??", 'a', 0, ErrNoWriter},
		{'a', Required, "ppa", 'a', 3, nil},
		{'a', Required, "pp?", 'a', 0, ErrNoWriter},
		{'a', Required, "p--", 'a', 0, ErrNoWriter},
		{'a', Required, "ppp", 'p', 1, nil},
		{'a', Waived, "pp?", 'p', 1, nil},
		{'a', Waived, "paa", 'a', 2, nil},
		{'p', Preferred, "aap", 'a', 1, nil},
		{'a', Required, "ssa", 'a', 1, nil},
		{'a', Required, "ss?", 'a', 1, nil},
		{'a', Required, "sss", 's', 1, nil},
		{'s', Required, "sa?", 'a', 1, nil},
	} {
		census, writer := censusOf(c.nodes), uint64(0)
		got, err := census.Decide(letters[c.present], c.e)
		if err == nil {
			writer, err = census.Writer(got.Target, 1)
		}
		if got != letters[c.want] || writer != c.writer || !errors.Is(err, c.err) {
			t.Errorf("after %c, %s gives %v, node %d and %v; want %c, node %d and %v", c.present, c.nodes, got, writer, err, c.want, c.writer, c.err)
		}
	}
}

// Nodes of different versions compare these.
func TestFingerprintsStay(t *testing.T) {
	want := Target{To: "6c5a3312684c72d7", Keys: "7e18f737311b2dc3"}
	for _, got := range []Target{
		TargetOf("s3://backups/shop?endpoint=https://store", []string{"a", "b"}),
		TargetOf("s3://backups/shop/?region=eu&endpoint=https://STORE/&credentials=instance", []string{"b", "a", "b"}),
	} {
		if got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}
