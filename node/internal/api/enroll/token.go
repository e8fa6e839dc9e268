package enroll

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/hupe1980/rivven-cluster/remote/certs"
)

const (
	tokenPrefix   = "rivven-join-"
	tokenVersion  = 1
	maxTokenBytes = 1024
)

// JoinToken allows one new machine to fetch the certificate of one node, once.
type JoinToken struct {
	NodeID uint64
	Server string            // URL of the node that keeps the bundle
	CAHash [sha256.Size]byte // of the CA's certificate in DER, so that the machine trusts no other CA
	secret [32]byte
}

// NewJoinToken returns a token with a random secret.
func NewJoinToken(nodeID uint64, server string, ca *x509.Certificate) JoinToken {
	t := JoinToken{NodeID: nodeID, Server: server, CAHash: sha256.Sum256(ca.Raw)}
	_, _ = rand.Read(t.secret[:]) // it never fails
	return t
}

// ParseJoinToken reads what [JoinToken.String] returned.
func ParseJoinToken(text string) (JoinToken, error) {
	invalid := errors.New("this is no join token: \"rivven-node tls token create\" makes one")
	text, ok := strings.CutPrefix(strings.TrimSpace(text), tokenPrefix)
	if !ok || len(text) > maxTokenBytes {
		return JoinToken{}, invalid
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	var t JoinToken
	fixed := 1 + 8 + len(t.secret) + len(t.CAHash)
	if err != nil || len(b) <= fixed || b[0] != tokenVersion {
		return JoinToken{}, invalid
	}
	t.NodeID = binary.BigEndian.Uint64(b[1:])
	copy(t.secret[:], b[9:])
	copy(t.CAHash[:], b[9+len(t.secret):])
	t.Server = string(b[fixed:])
	return t, nil
}

// String returns the token as one word. Anyone who has it can fetch the certificate.
func (t JoinToken) String() string {
	b := binary.BigEndian.AppendUint64([]byte{tokenVersion}, t.NodeID)
	b = append(append(b, t.secret[:]...), t.CAHash[:]...)
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(append(b, t.Server...))
}

// ID returns the name of the bundle. The secret can't be found from it.
func (t JoinToken) ID() string {
	hash := sha256.Sum256(t.secret[:])
	return hex.EncodeToString(hash[:16])
}

// Bundle contains what a new node needs to join the cluster. The first three fields are PEM.
type Bundle struct {
	CA          []byte   `json:"ca"`
	Certificate []byte   `json:"certificate"`
	Key         []byte   `json:"key"`
	ClusterName string   `json:"cluster_name"`
	Peers       []string `json:"peers"` // addresses of members
}

// Seal encrypts and authenticates a bundle.
func (t JoinToken) Seal(b Bundle) ([]byte, error) {
	text, err := json.Marshal(b)
	if err != nil {
		return nil, fmt.Errorf("encode the bundle of node %d: %w", t.NodeID, err)
	}
	aead, err := t.cipher()
	if err != nil {
		return nil, err
	}
	return aead.Seal(nil, nil, text, nil), nil
}

// Open decrypts a bundle. It returns an error unless the bundle was sealed with this token, and contains the certificate of this node by the
// CA that the token names.
func (t JoinToken) Open(sealed []byte) (Bundle, error) {
	aead, err := t.cipher()
	if err != nil {
		return Bundle{}, err
	}
	text, err := aead.Open(nil, nil, sealed, nil)
	if err != nil {
		return Bundle{}, fmt.Errorf("the bundle of node %d was not sealed with this token: %w", t.NodeID, err)
	}
	var b Bundle
	if err := json.Unmarshal(text, &b); err != nil {
		return Bundle{}, fmt.Errorf("read the bundle of node %d: %w", t.NodeID, err)
	}
	block, _ := pem.Decode(b.CA)
	if block == nil || sha256.Sum256(block.Bytes) != t.CAHash {
		return Bundle{}, fmt.Errorf("the bundle of node %d has another CA than the token", t.NodeID)
	}
	pair, err := tls.X509KeyPair(b.Certificate, b.Key)
	if err != nil {
		return Bundle{}, fmt.Errorf("read the certificate of node %d: %w", t.NodeID, err)
	}
	if _, id, err := certs.NodeOfCertificate(&pair); err != nil || id != t.NodeID {
		return Bundle{}, errors.Join(fmt.Errorf("the bundle has the certificate of node %d, and the token is for node %d", id, t.NodeID), err)
	}
	return b, nil
}

func (t JoinToken) cipher() (cipher.AEAD, error) {
	block, err := aes.NewCipher(t.secret[:])
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}
