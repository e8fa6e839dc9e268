package archive

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
)

// SecretBytes is the size of a key's secret.
const SecretBytes = 32

// maxKeyBytes limits the object of a key, which grows with its recipients.
const maxKeyBytes = 1 << 20

// Key seals the objects that a cluster writes for some time. Its JSON is a stored format.
type Key struct {
	ID        uint64 `json:"id,string"`
	Owner     string `json:"owner"`
	CreatedMs int64  `json:"created_ms"`
	// Recipients is the fingerprint of backup.encrypt_to at that time.
	Recipients string `json:"recipients,omitempty"`
	Secret     []byte `json:"secret"`
}

func (k *Key) isValid() bool {
	return k.ID != 0 && isOwnerName(k.Owner) && len(k.Secret) == SecretBytes
}

// Keyring has the keys of a cluster, and those of all clusters from which it was restored.
type Keyring []Key

// Find returns nil if there is no key with an id.
func (ring Keyring) Find(id uint64) *Key {
	if i := slices.IndexFunc(ring, func(k Key) bool { return k.ID == id }); i >= 0 {
		return &ring[i]
	}
	return nil
}

// Owners returns the clusters that have made the keys, in order.
func (ring Keyring) Owners() (owners []string) {
	for i := range ring {
		owners = append(owners, ring[i].Owner)
	}
	slices.Sort(owners)
	return slices.Compact(owners)
}

// Ancestors returns the owners other than one.
func (ring Keyring) Ancestors(owner string) []string {
	return slices.DeleteFunc(ring.Owners(), func(other string) bool { return other == owner })
}

// A seal encrypts the parts of one object with AES-256-GCM. Each object has a key of its own, so the offset of a part
// can be its nonce, and no part can be passed off as another one, or as that of another log. This is a stored format.
type seal struct{ aead cipher.AEAD }

func (k *Key) sealOf(log logcopy.Key, token uint64) (seal, error) {
	purpose := fmt.Sprintf("rivven archive 1 %s %d %016x", log.TopicID, log.Partition, token)
	derived, err := hkdf.Key(sha256.New, k.Secret, nil, purpose, SecretBytes)
	if err != nil {
		return seal{}, err
	}
	block, err := aes.NewCipher(derived)
	if err != nil {
		return seal{}, err
	}
	aead, err := cipher.NewGCM(block)
	return seal{aead}, err
}

func nonceAt(offset int64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 4, 12), uint64(offset))
}

// appendPart compresses and encrypts the next part of an object.
func (s seal) appendPart(object, plain []byte) ([]byte, error) {
	at := len(object)
	object, err := packing.Recipients(nil).Pack(object, plain)
	if err != nil {
		return nil, err
	}
	object = slices.Grow(object, s.aead.Overhead())
	return s.aead.Seal(object[:at], nonceAt(int64(at)), object[at:], nil), nil
}

// open is the inverse of appendPart. It leaves the part as it is, because that may be a bucket's own memory.
func (s seal) open(part []byte, offset int64) ([]byte, error) {
	packed, err := s.aead.Open(nil, nonceAt(offset), part, nil)
	if err != nil {
		return nil, err
	}
	return packing.Keys(nil).Unpack(packed)
}

// keyName is how the name of a key's object begins. A token follows, because its encryption differs each time.
func keyName(k *Key, recipients string) string {
	return fmt.Sprintf("%s.%016x.%s.", k.Owner, k.ID, recipients)
}

// SaveKeys stores each key in a cluster's folder, encrypted for some recipients with a fingerprint. It then deletes the
// copies for other recipients.
func SaveKeys(
	ctx context.Context, b bucket.Bucket, owner string, ring Keyring, to packing.Recipients, fingerprint string, token uint64,
) error {
	folder := Folder + owner + "/" + keysFolder
	present, err := b.List(ctx, folder, "")
	if err != nil {
		return err
	}
	var outdated []string
	for i := range ring {
		k, isSaved := &ring[i], false
		for _, o := range present {
			switch {
			case strings.HasPrefix(o.Name, keyName(k, fingerprint)):
				isSaved = true
			case strings.HasPrefix(o.Name, strings.TrimSuffix(keyName(k, ""), ".")):
				outdated = append(outdated, folder+o.Name)
			}
		}
		if isSaved {
			continue
		}
		text, _ := json.Marshal(k) //nolint:gosec // it is encrypted like the restore points, which contain it too
		packed, err := to.Pack(nil, text)
		if err == nil {
			err = b.Put(ctx, fmt.Sprintf("%s%s%016x", folder, keyName(k, fingerprint), token), packed)
		}
		if err != nil {
			return err
		}
	}
	if len(outdated) > 0 {
		return b.Delete(ctx, outdated)
	}
	return nil
}

// LoadKeys returns the keys that a cluster has saved. It leaves out those that are damaged, or that no identity opens.
func LoadKeys(ctx context.Context, b bucket.Bucket, owner string, identities packing.Keys) (ring Keyring, _ error) {
	folder := Folder + owner + "/" + keysFolder
	present, err := b.List(ctx, folder, "")
	if err != nil {
		return nil, err
	}
	for _, o := range present {
		data, err := b.Get(ctx, folder+o.Name, 0, min(max(o.Size, 1), maxKeyBytes))
		if err != nil && !isMissing(err) {
			return nil, err
		}
		var k Key
		text, err := identities.Unpack(data)
		if err == nil && json.Unmarshal(text, &k) == nil && k.isValid() && ring.Find(k.ID) == nil {
			ring = append(ring, k)
		}
	}
	return ring, nil
}
