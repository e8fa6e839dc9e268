package packing

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"

	"github.com/hupe1980/rivven-cluster/internal/text/keyfile"
)

const (
	privatePrefix = "AGE-SECRET-KEY-"
	keyFileBytes  = 16 << 20
)

// ReadKeys reads a file of age-keygen. Its errors quote none of it.
func ReadKeys(r io.Reader) (Keys, error) {
	file, err := io.ReadAll(io.LimitReader(r, keyFileBytes+1))
	if err != nil {
		return nil, err
	}
	if len(file) > keyFileBytes {
		return nil, fmt.Errorf("it is larger than %d MiB, so it is no file with private keys", keyFileBytes>>20)
	}
	var keys Keys
	for i, line := range strings.Split(string(keyfile.Clean(file)), "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		parsed, err := age.ParseIdentities(strings.NewReader(line))
		if err != nil {
			return nil, whyNoKey(i+1, line)
		}
		keys = append(keys, parsed...)
	}
	if len(keys) == 0 {
		return nil, errors.New("it contains no private key of age, which would begin with " + privatePrefix)
	}
	return keys, nil
}

func whyNoKey(number int, line string) error {
	switch {
	case strings.HasPrefix(line, ageMagic) || strings.HasPrefix(line, "-----BEGIN AGE"):
		return errors.New(`it is encrypted itself: if it is a key with a passphrase, open it with "age --decrypt" first`)
	case strings.HasPrefix(line, "age1"):
		return fmt.Errorf("line %d is a public key: give the private key, which begins with %s", number, privatePrefix)
	case strings.HasPrefix(strings.ToUpper(line), privatePrefix):
		return fmt.Errorf("the private key in line %d is incomplete or mistyped", number)
	}
	return fmt.Errorf("line %d is neither a private key, which begins with %s, nor a comment, which begins with #", number, privatePrefix)
}
