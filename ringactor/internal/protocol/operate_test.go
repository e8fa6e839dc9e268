package protocol

import "testing"

func FuzzParseWorkID(f *testing.F) {
	for _, text := range []string{"", "m-1-1", "m-01-1", "0-17", "r-zzzzzzzzzzzzzz-1", NewWorkID(SortDeferred, "k", 1<<63).String()} {
		f.Add(text, uint64(len(text)))
	}
	f.Fuzz(func(t *testing.T, text string, number uint64) {
		if id, ok := ParseWorkID(text); ok && id.String() != text {
			t.Errorf("%q is read as %v", text, id)
		}
		want := NewWorkID(SortCall, text, number)
		if got, ok := ParseWorkID(want.String()); !ok || got != want {
			t.Errorf("%v is read as %v", want, got)
		}
	})
}
