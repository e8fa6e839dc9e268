// Package localsecret lets a client prove to a node without tokens that it runs as the node's own user, by reading a
// file that only this user can read. That works where the operating system doesn't tell who is calling.
//
// There are two secrets, because another user can listen on a node's port while that node is down:
//
//   - The lasting secret is the same for all nodes of a user and for all their starts, as the password of a Kafka client
//     has to be. So a client sends it only if somebody has given it that secret.
//   - Our own clients find the secret of an address by themselves. It is valid only while the node's process runs, so
//     it is useless to another program that later listens at that address.
package localsecret

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
)

// lastingName is in the user's folder, or else in a data directory. The manual names it.
const lastingName = "local.token"

// ofProcess is shared by the nodes of a process, because the command dev passes a request to any of them.
var ofProcess = sync.OnceValue(rand.Text)

func userFolder() (string, error) {
	dir, err := os.UserConfigDir()
	return filepath.Join(dir, "rivven"), err
}

// Secrets are those that a node accepts. A nil pointer has none.
type Secrets struct {
	// Lasting is the content of the file at Path.
	Lasting, Path string
}

// Open reads the lasting secret, and makes it if this is the user's first node. If the user has no usable folder, as in
// many containers, the secret is in the data directory.
func Open(dataDir string) (*Secrets, error) {
	dir, err := userFolder()
	var s *Secrets
	if err == nil {
		s, err = openIn(dir)
	}
	if err != nil {
		return openIn(dataDir)
	}
	return s, nil
}

func openIn(dir string) (*Secrets, error) {
	path := filepath.Join(dir, lastingName)
	secret, err := read(path)
	if errors.Is(err, fs.ErrNotExist) {
		// A link fails if another node was faster, where a rename would replace the secret that it has read.
		if err := place(path, rand.Text(), os.Link); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
		secret, err = read(path)
	}
	if err != nil {
		return nil, err
	}
	return &Secrets{Lasting: secret, Path: path}, nil
}

// read refuses a file that others may have read.
func read(path string) (string, error) {
	info, err := os.Stat(path)
	if err != nil {
		return "", err
	}
	if info.Mode().Perm()&0o077 != 0 && runtime.GOOS != "windows" { // there it inherits the rights of the user's folder
		return "", fmt.Errorf("other users have access to %s: delete it", path)
	}
	text, err := os.ReadFile(path) //nolint:gosec // a path of the user's own
	secret := strings.TrimSpace(string(text))
	if err == nil && secret == "" {
		err = fmt.Errorf("%s is empty: delete it", path)
	}
	return secret, err
}

// place writes a temporary file that only its owner can read, and calls move to give it its name.
func place(path, secret string, move func(from, to string) error) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), "new-")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }() // it is gone after a rename
	_, err = f.WriteString(secret + "\n")
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return move(f.Name(), path)
}

// Accept reports whether a token is one of the secrets.
func (s *Secrets) Accept(token string) bool {
	equals := func(secret string) bool { return subtle.ConstantTimeCompare([]byte(token), []byte(secret)) == 1 }
	return s != nil && (equals(s.Lasting) || equals(ofProcess()))
}

// pathOf takes only an IP address with a port. A name could also lead to another socket than the node's.
func pathOf(address string) (string, error) {
	socket, err := netip.ParseAddrPort(address)
	if err != nil {
		return "", err
	}
	dir, err := userFolder()
	return filepath.Join(dir, fmt.Sprintf("%x-%d.token", socket.Addr().Unmap().AsSlice(), socket.Port())), err
}

// Publish lets the user's clients find the secret for an address at which this process listens. It must be withdrawn
// before the process gives the address up.
func Publish(address string) (withdraw func(), _ error) {
	path, err := pathOf(address)
	if err == nil {
		err = place(path, ofProcess(), os.Rename)
	}
	if err != nil {
		return func() {}, err
	}
	return func() { _ = os.Remove(path) }, nil // a file that stays has a secret that ends with the process
}

// For returns the secret that a node of this user has published for an address, or "".
func For(address string) string {
	path, err := pathOf(address)
	if err != nil {
		return ""
	}
	secret, _ := read(path)
	return secret
}
