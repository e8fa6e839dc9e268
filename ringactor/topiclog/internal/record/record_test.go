package record

import (
	"bytes"
	"encoding/hex"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// goldenRecords are the lines of testdata/version1.hex, which is never rewritten.
var goldenRecords = []Record[header]{
	{Data: []byte("tea")},
	{},
	{Data: []byte{}},
	{Key: []byte{}, Data: []byte{}},
	{Key: []byte("ann")},
	{Data: []byte("tea"), ProducedAt: time.UnixMilli(0)},
	{Data: []byte("tea"), ProducedAt: time.UnixMilli(-1)},
	{Data: []byte("\xb0"), Headers: []header{{Key: "a"}, {Key: "a", Value: []byte{}}, {Value: []byte("b")}}},
	{
		Key: bytes.Repeat([]byte("k"), 128), Data: []byte("milk"), ProducedAt: time.UnixMilli(1_800_000_000_000),
		Headers: []header{{Key: "trace", Value: bytes.Repeat([]byte("v"), 127)}},
	},
}

// goldenInTransactions are the lines of testdata/version2.hex, which is never rewritten.
var goldenInTransactions = []Record[header]{
	{Data: []byte("tea"), Transaction: 1},
	{Key: []byte("ann"), ProducedAt: time.UnixMilli(1), Transaction: 0x0102030405060708},
	{Data: []byte{}, Headers: []header{{Key: "a"}}, Transaction: 1<<60 - 1},
}

var malformedRecords = []string{
	"\xa0", "\xa0\x00\x00\x00\x00\x00\x00\x01", "\xa0" + strings.Repeat("\x00", 8) + "tea", // the transaction's number
	"", "tea", `{"a":1}`, "\xc0tea", // no version, or another
	"\xb8tea",                                               // null with a value
	"\xb1", "\xb1\x80", "\xb1" + strings.Repeat("\xff", 11), // the time
	"\xb2", "\xb2\x04ann", "\xb2" + strings.Repeat("\xff", 9) + "\x01", // the key
	"\xb4", "\xb4\x00", "\xb4\x02\x00\x00", "\xb4\x01\x01a", "\xb4\x01\x00\x03b", "\xb4\xff\xff\xff\xff\x7f\x00\x00", // the headers
}

func parse(data []byte) (r Record[header], ok bool) {
	ok = new(Parser[header]).Parse(data, &r)
	return r, ok
}

func encode(r Record[header]) (data []byte, size int) { return r.Append(nil), r.Size() }

func TestRecordsHaveTheGoldenFormat(t *testing.T) {
	checkGolden(t, "testdata/version1.hex", goldenRecords)
	checkGolden(t, "testdata/version2.hex", goldenInTransactions)
}

func checkGolden(t *testing.T, file string, records []Record[header]) {
	t.Helper()
	text, err := os.ReadFile(file)
	lines := strings.Fields(string(text))
	if err != nil || len(lines) != len(records) {
		t.Fatalf("the golden data has %d records; error %v", len(lines), err)
	}
	for i, want := range records {
		golden, _ := hex.DecodeString(lines[i])
		key, _ := KeyOf(golden)
		if _, hasTime := TimeOf(golden); !bytes.Equal(key, want.Key) || hasTime == want.ProducedAt.IsZero() || TransactionOf(golden) != want.Transaction {
			t.Errorf("the key, the time or the transaction of %s differs from that of %#v", lines[i], want)
		}
		if got, ok := parse(golden); !ok || !reflect.DeepEqual(got, want) {
			t.Errorf("%s is read as %#v, want %#v", lines[i], got, want)
		}
		if got, size := encode(want); !bytes.Equal(got, golden) || size != len(golden) {
			t.Errorf("record %d is written as %x with the size %d, want %x", i, got, size, golden)
		}
	}
}

func TestMalformedRecordsAreRefused(t *testing.T) {
	for _, data := range malformedRecords {
		if e, ok := parse([]byte(data)); ok {
			t.Errorf("%q is read as %+v", data, e)
		}
	}
}

// FuzzParse checks that whatever the parser accepts fits into its input, and is written and read again without a change.
func FuzzParse(f *testing.F) {
	for _, r := range slices.Concat(goldenRecords, goldenInTransactions) {
		data, _ := encode(r)
		f.Add(data)
	}
	for _, data := range malformedRecords {
		f.Add([]byte(data))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		first, ok := parse(data)
		if !ok {
			return
		}
		wrapped, size := encode(first)
		second, ok := parse(wrapped)
		if first.ProducedAt.IsZero() { // the first millisecond of the year 1 stands for no time
			first.ProducedAt = time.Time{}
		}
		if !ok || size != len(wrapped) || size > len(data) || !reflect.DeepEqual(first, second) {
			t.Fatalf("%x is read as %#v, written as %x with the size %d, and then read as %#v", data, first, wrapped, size, second)
		}
	})
}

func TestRecordsNeedNoAllocationsOfTheirOwn(t *testing.T) {
	const count = 1000
	for most, headers := range map[float64][]header{0: nil, 20: {{Key: "trace", Value: []byte("1")}, {Key: "type", Value: []byte("order")}}} {
		want := Record[header]{Key: []byte("ann"), Data: []byte("tea"), Headers: headers, ProducedAt: time.UnixMilli(5)}
		var got Record[header]
		buffer := make([]byte, 0, want.Size())
		allocations := testing.AllocsPerRun(5, func() {
			var parser Parser[header]
			for range count {
				got = Record[header]{}
				parser.Parse(want.Append(buffer), &got)
			}
		})
		if allocations > most || !reflect.DeepEqual(got, want) {
			t.Errorf("%d records take %v allocations, want at most %v; the last is read as %+v", count, allocations, most, got)
		}
	}
}
