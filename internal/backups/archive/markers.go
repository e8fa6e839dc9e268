package archive

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
)

// Stored format: the names and texts of the markers.
const (
	markerPrefix = "here-"
	markerText   = "This folder has the only copy of old records of topics. Don't delete it, and let no rule expire it.\n"
	claimPrefix  = "claimed-by-"
	claimText    = "The cluster in this name needs this folder. Its owner deletes nothing while this object exists.\n"
)

// ErrNoMarker means that a destination answers, but isn't the one to which a cluster has written its archive.
var ErrNoMarker = errors.New("the destination lacks the archive's marker: " +
	"it isn't mounted, has changed, or isn't the same storage for all nodes")

func markersOf(owner string) string { return Folder + owner + "/" + markersFolder }

func markerPath(owner string, token uint64) string {
	return fmt.Sprintf("%s%s%016x", markersOf(owner), markerPrefix, token)
}

// PutMarker marks the destination of a cluster's archive with a random token.
func PutMarker(ctx context.Context, b bucket.Bucket, owner string, token uint64) error {
	return b.Put(ctx, markerPath(owner, token), []byte(markerText))
}

// CheckMarker returns [ErrNoMarker] if a bucket lacks one, and the bucket's error if it can't tell.
func CheckMarker(ctx context.Context, b bucket.Bucket, owner string, token uint64) error {
	_, err := b.Get(ctx, markerPath(owner, token), 0, 1)
	if isMissing(err) {
		return ErrNoMarker
	}
	return err
}

// Marked returns a bucket that fails with [ErrNoMarker] instead of lacking or taking objects where the marker isn't.
func Marked(b bucket.Bucket, owner string, token uint64) bucket.Bucket {
	return bucket.Witnessed(b, func(ctx context.Context, b bucket.Bucket) error { return CheckMarker(ctx, b, owner, token) })
}

// PutClaim stops the deletions of a folder's owner.
func PutClaim(ctx context.Context, b bucket.Bucket, owner, by string) error {
	return b.Put(ctx, ClaimPath(owner, by), []byte(claimText))
}

// ClaimPath returns the name of the object that PutClaim writes.
func ClaimPath(owner, by string) string { return markersOf(owner) + claimPrefix + by }

// Markers reports whether the folder of any cluster is at a destination, and who has claimed it.
func Markers(ctx context.Context, b bucket.Bucket, owner string) (isHere bool, claimedBy []string, _ error) {
	listed, err := b.List(ctx, markersOf(owner), "")
	for _, o := range listed {
		isHere = isHere || strings.HasPrefix(o.Name, markerPrefix)
		if by, isClaim := strings.CutPrefix(o.Name, claimPrefix); isClaim {
			claimedBy = append(claimedBy, by)
		}
	}
	return isHere, claimedBy, err
}

// Heirs returns the clusters at a destination that may need the objects of an owner. They are known by their copies of
// its keys, and include the owner.
func Heirs(ctx context.Context, b bucket.Bucket, owner string) (heirs []string, _ error) {
	all, err := Subfolders(ctx, b, Folder)
	if err != nil {
		return nil, err
	}
	for _, other := range all {
		keys, err := b.List(ctx, Folder+other+"/"+keysFolder, "")
		if err != nil {
			return nil, err
		}
		isHeir := other == owner
		for _, o := range keys {
			isHeir = isHeir || strings.HasPrefix(o.Name, owner+".")
		}
		if isHeir {
			heirs = append(heirs, other)
		}
	}
	return heirs, nil
}

// Subfolders returns the names of the folders in a folder, apart from those of keys and markers.
func Subfolders(ctx context.Context, b bucket.Bucket, folder string) (names []string, _ error) {
	listed, err := b.List(ctx, folder, "")
	for _, o := range listed {
		if name, isFolder := strings.CutSuffix(o.Name, "/"); isFolder && o.Name != keysFolder && o.Name != markersFolder {
			names = append(names, name)
		}
	}
	return names, err
}
