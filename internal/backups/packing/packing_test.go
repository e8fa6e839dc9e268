package packing_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
)

func Example() {
	key, _ := age.GenerateX25519Identity()
	recipients, _ := packing.ParseRecipients([]string{key.Recipient().String()})
	packed, _ := recipients.Pack(nil, []byte("a state"))
	plain, err := packing.Keys{key}.Unpack(packed)
	fmt.Println(string(plain), err)
	// Output: a state <nil>
}

func newKey(t *testing.T) *age.X25519Identity {
	t.Helper()
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func read(keys packing.Keys, packed []byte) ([]byte, error) {
	r, err := keys.Reader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

func TestStreams(t *testing.T) {
	key, plain := newKey(t), bytes.Repeat([]byte("users' data "), 20_000)
	for _, c := range []struct {
		to       packing.Recipients
		compress bool
	}{{nil, false}, {nil, true}, {packing.Recipients{key.Recipient()}, false}, {packing.Recipients{key.Recipient()}, true}} {
		var packed bytes.Buffer
		w, err := c.to.Writer(&packed, c.compress)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(plain); err != nil || w.Close() != nil {
			t.Fatal(err)
		}
		if got, err := read(packing.Keys{key}, packed.Bytes()); err != nil || !bytes.Equal(got, plain) || c.compress != (packed.Len() < len(plain)/10) {
			t.Errorf("%+v: %d bytes packed, %d unpacked, %v", c, packed.Len(), len(got), err)
		}
		if c.to == nil {
			continue
		}
		_, none := read(nil, packed.Bytes())
		_, wrong := read(packing.Keys{newKey(t)}, packed.Bytes())
		_, short := read(packing.Keys{key}, packed.Bytes()[:packed.Len()-1])
		if !errors.Is(none, packing.ErrNoKey) || !errors.Is(wrong, packing.ErrWrongKey) || short == nil || bytes.Contains(packed.Bytes(), plain[:11]) {
			t.Errorf("%+v: without a key %v, with a wrong one %v, truncated %v", c, none, wrong, short)
		}
	}
}

func TestErrorsQuoteNoKey(t *testing.T) {
	private := newKey(t).String()
	_, asRecipient := packing.ParseRecipients([]string{private})
	_, damaged := packing.ReadKeys(strings.NewReader(private[:len(private)-1]))
	for _, err := range []error{asRecipient, damaged} {
		if err == nil || strings.Contains(err.Error(), private[20:30]) {
			t.Errorf("got %v", err)
		}
	}
}

func TestKeyFilesAsEditorsSaveThem(t *testing.T) {
	key := newKey(t)
	packed, err := packing.Recipients{key.Recipient()}.Pack(nil, []byte("a state"))
	if err != nil {
		t.Fatal(err)
	}
	file := "# a comment\n" + key.String() + "\n"
	wide := strings.Join(strings.Split(file, ""), "\x00")
	for name, text := range map[string]string{
		"byte order mark":        "\ufeff" + file,
		"two such files joined":  "\ufeff" + newKey(t).String() + "\r\n\ufeff" + file,
		"UTF-16, little endian":  "\xff\xfe" + wide + "\x00",
		"UTF-16, big endian":     "\xfe\xff\x00" + wide,
		"carriage returns alone": strings.ReplaceAll(file, "\n", "\r"),
		"spaces around lines":    strings.ReplaceAll(" "+file, "\n", "\u00a0 \n\t"),
	} {
		keys, err := packing.ReadKeys(strings.NewReader(text))
		if plain, _ := keys.Unpack(packed); string(plain) != "a state" {
			t.Errorf("%s: %v", name, err)
		}
	}
	for text, want := range map[string]string{
		key.Recipient().String():              "line 1 is a public key",
		"# a comment\r\n" + key.String()[:40]: "line 2 is incomplete or mistyped",
		"my key\n" + file:                     "line 1 is neither",
		string(packed):                        "encrypted itself",
		"# a comment":                         "no private key",
	} {
		if _, err := packing.ReadKeys(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
