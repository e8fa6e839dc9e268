package boltfile_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
)

func ExampleOpen() {
	dir, err := os.MkdirTemp("", "pages")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = os.RemoveAll(dir) }()
	path := filepath.Join(dir, "some.db")
	if err := writeBucket(path); err != nil {
		fmt.Println(err)
		return
	}
	file, err := os.Open(path)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		fmt.Println(err)
		return
	}
	pages, err := boltfile.Open(file, info.Size())
	if err != nil {
		fmt.Println(err)
		return
	}
	err = pages.Root(func(name, value []byte, _ bool) error {
		return pages.Bucket(value, func(key, value []byte, _ bool) error {
			fmt.Printf("%s: %s = %s\n", name, key, value)
			return nil
		})
	})
	fmt.Println(err)
	// Output:
	// fruit: apple = red
	// <nil>
}

func writeBucket(path string) error {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{PageSize: boltfile.PageSize})
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		bucket, err := tx.CreateBucket([]byte("fruit"))
		if err != nil {
			return err
		}
		return bucket.Put([]byte("apple"), []byte("red"))
	})
	return errors.Join(err, db.Close())
}
