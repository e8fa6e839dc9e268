package protocol

import (
	"math"
	"reflect"
	"testing"
	"unicode/utf8"
)

func sendsOf(q *Request) (all []FurtherSend, err error) {
	err = q.EachSend(func(s FurtherSend) { all = append(all, s) })
	return all, err
}

func TestFurtherSendsKeepTheirEncoding(t *testing.T) {
	want := []FurtherSend{
		{Number: 8, AgeUs: 300, Key: "a", Value: []byte("x")},
		{Number: 10, Key: "bc", Value: []byte{}},
	}
	q := &Request{Number: 7, Key: "a"}
	for _, s := range want {
		q.AddSend(s)
	}
	if got := string(q.FurtherSends); got != "\x01\xac\x02\x00\x01x\x03\x00\x02\x00bc" {
		t.Errorf("the encoding is %q", got)
	}
	got, err := sendsOf(q)
	clear(q.FurtherSends) // the sends have their own memory
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestMalformedSendsAreRefused(t *testing.T) {
	for name, encoded := range map[string]string{
		"cut head":    "\x01\x00\x00",
		"cut key":     "\x01\x00\x02\x00a",
		"cut message": "\x01\x00\x01\x01a",
		"same number": "\x00\x00\x00\x00",
		"overflow":    "\x02\x00\x00\x00",
		"binary key":  "\x01\x00\x01\x00\xff",
		"huge age":    "\x01\xff\xff\xff\xff\x7f\x00\x00",
	} {
		got, err := sendsOf(&Request{Number: math.MaxUint64 - 1, Key: "a", FurtherSends: []byte(encoded)})
		if err == nil || len(got) > 0 {
			t.Errorf("%s gives %v, %v", name, got, err)
		}
	}
}

func FuzzFurtherSends(f *testing.F) {
	f.Add([]byte("\x01\xac\x02\x00\x01x\x03\x00\x02\x00bc"))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		sends, _ := sendsOf(&Request{Number: 7, Key: "a", FurtherSends: encoded})
		again := &Request{Number: 7, Key: "a"}
		for _, s := range sends {
			if s.Number <= 7 || s.Key == "" || !utf8.ValidString(s.Key) {
				t.Fatalf("%+v was accepted", s)
			}
			again.AddSend(s)
		}
		if got, err := sendsOf(again); err != nil || !reflect.DeepEqual(got, sends) {
			t.Errorf("%v became %v, %v", sends, got, err)
		}
	})
}
