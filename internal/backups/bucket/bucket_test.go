package bucket_test

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
)

func ExampleParse() {
	d, err := bucket.Parse("s3://backups/eu/prod?endpoint=https://store.example&region=eu-1")
	fmt.Println(d.Bucket, d.Prefix, d.Endpoint.Host, d.Region, err)
	// Output: backups eu/prod/ store.example eu-1 <nil>
}

var refused = []string{
	"s3://id:hidden@backups/prod", "s3://id:hidden/x@backups", "s3://backups?secret=hidden", "s3://backups?endpoint=http://id:hidden@host",
	"s3://backups?endpoint=http://host/hidden", "s3://backups?credentials=hidden", "s3://backups/../hidden", "s3://host:9000/hidden",
	"https://host/hidden", "s3:hidden", "s3://backups#hidden", "s3://backups?region=a&region=hidden", "",
}

func TestWrongDestinationsAreNotQuoted(t *testing.T) {
	for _, text := range refused {
		if _, err := bucket.Parse(text); err == nil || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range append(refused, "s3://backups/prod?credentials=instance", "/mnt/backups") {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		d, err := bucket.Parse(text)
		if err == nil && ((d.Directory == "") == (d.Bucket == "") || strings.Contains("/"+d.Prefix, "/.") || d.Endpoint != nil && d.Endpoint.User != nil) {
			t.Fatalf("%q gives %+v", text, d)
		}
	})
}

func TestDirectory(t *testing.T) {
	d, ctx := bucket.Directory(t.TempDir()), t.Context()
	if err := errors.Join(bucket.Check(ctx, d, "one"), d.Put(ctx, "a/b/2", []byte("two")), d.Put(ctx, "a/b/1", []byte("1"))); err != nil {
		t.Fatal(err)
	}
	if got, err := d.List(ctx, "a/b/", "1"); err != nil || !slices.Equal(got, []bucket.Object{{Name: "2", Size: 3}}) {
		t.Errorf("list after a name: %v, %v", got, err)
	}
	if got, err := d.List(ctx, "a/", ""); err != nil || len(got) != 1 || got[0].Name != "b/" {
		t.Errorf("list of folders: %v, %v", got, err)
	}
	if got, err := d.Get(ctx, "a/b/2", 1, 10); err != nil || string(got) != "wo" {
		t.Errorf("get beyond the end: %q, %v", got, err)
	}
	if err := d.Delete(ctx, []string{"a/b/1", "a/b/none"}); err != nil {
		t.Error(err)
	}
	if _, err := d.Get(ctx, "a/b/1", 0, 1); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("get of a deleted object: %v", err)
	}
	if err := d.Put(ctx, "../outside", nil); err == nil {
		t.Error("an object was written outside of the directory")
	}
	missing := bucket.Directory(filepath.Join(string(d), "unmounted"))
	if _, err := missing.Get(ctx, "a", 0, 1); err == nil || errors.Is(err, fs.ErrNotExist) || missing.Put(ctx, "a", nil) == nil {
		t.Errorf("a missing directory is used, or passes for a missing object: %v", err)
	}
	if _, err := bucket.Directory("directory.go").List(ctx, "", ""); err == nil || !strings.Contains(err.Error(), "is a file") {
		t.Errorf("a file in place of the directory: %v", err)
	}
}
