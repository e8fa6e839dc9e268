// Package s3, which apps need only if they don't use package node/cli, keeps the backups of a node in a bucket
// of Amazon S3, or of a store that speaks its protocol. Programs that are built on package node/cli have it
// already. Others add it, so that only those who need it link its client:
//
//	node.Start(ctx, system, cfg, node.WithBuckets(s3.Open))
package s3

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/node"
)

const (
	// requestTimeout lets an object of 12 MiB pass at 50 KiB a second.
	requestTimeout = 5 * time.Minute
	attempts       = 3
	deletesAtOnce  = 1000
)

var errNoCredentials = errors.New("there are no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, " +
	"write ~/.aws/credentials, or add credentials=instance to the destination")

// Open returns the bucket of a destination, without contacting it:
//
//	s3://BUCKET/PREFIX?endpoint=URL&region=NAME&credentials=instance
//
// All but the bucket is optional. The endpoint and the region default to AWS_ENDPOINT_URL_S3 or
// AWS_ENDPOINT_URL, and AWS_REGION. Credentials come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY,
// or else from the shared credentials file. Only credentials=instance asks the cloud instance for them.
func Open(destination string) (node.Bucket, error) {
	d, err := bucket.Parse(destination)
	if err == nil && d.Bucket == "" {
		err = errors.New("want s3://BUCKET/PREFIX")
	}
	if err == nil && d.Endpoint == nil {
		d.Endpoint, err = bucket.ParseEndpoint(cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), "https://s3.amazonaws.com"))
	}
	if err != nil {
		return nil, err
	}
	s := &store{Destination: d, credentials: credentials.NewChainCredentials([]credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}})}
	if d.Instance {
		s.credentials = credentials.NewIAM("")
	}
	s.client, err = minio.New(d.Endpoint.Host, &minio.Options{
		Creds: s.credentials, Secure: d.Endpoint.Scheme == "https", Region: cmp.Or(d.Region, os.Getenv("AWS_REGION")), MaxRetries: attempts,
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

type store struct {
	bucket.Destination
	credentials *credentials.Credentials
	client      *minio.Client
}

// do makes requests within the time limit. The client would make them anonymously without credentials.
func (s *store) do(ctx context.Context, requests func(context.Context) error) error {
	if !s.Instance {
		if found, err := s.credentials.GetWithContext(s.client.CredContext()); err != nil || found.AccessKeyID == "" {
			return errNoCredentials
		}
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return s.explain(requests(ctx))
}

// explain names the cause of an error. It leaves out the server's own text, which may quote the request
// with its credentials.
func (s *store) explain(err error) error {
	answer, answered := errors.AsType[minio.ErrorResponse](err)
	switch {
	case err == nil:
		return nil
	case !answered:
		if request, ok := errors.AsType[*url.Error](err); ok {
			err = request.Err // the URL is so long that the status would cut off the cause
		}
		return fmt.Errorf("the store at %s can't be reached: %w", s.Endpoint.Host, err)
	}
	switch answer.Code {
	case "NoSuchKey":
		return fs.ErrNotExist
	case "NoSuchBucket":
		return fmt.Errorf("the bucket %s does not exist at %s: create it", s.Bucket, s.Endpoint.Host)
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "ExpiredToken":
		return fmt.Errorf("the store at %s refuses the credentials (%s)", s.Endpoint.Host, answer.Code)
	case "AccessDenied":
		return fmt.Errorf("the store at %s denies access to the bucket %s: check the credentials, and that they may list, read, write and delete", s.Endpoint.Host, s.Bucket)
	}
	return fmt.Errorf("the store at %s answers with the status %d and the code %.60q", s.Endpoint.Host, answer.StatusCode, answer.Code)
}

func (s *store) Put(ctx context.Context, name string, data []byte) error {
	return s.do(ctx, func(ctx context.Context) error {
		options := minio.PutObjectOptions{DisableMultipart: true, SendContentMd5: true, DisableContentSha256: true}
		_, err := s.client.PutObject(ctx, s.Bucket, s.Prefix+name, bytes.NewReader(data), int64(len(data)), options)
		return err
	})
}

func (s *store) Get(ctx context.Context, name string, offset, length int64) (data []byte, err error) {
	var options minio.GetObjectOptions
	if err := options.SetRange(offset, offset+length-1); err != nil {
		return nil, err
	}
	err = s.do(ctx, func(ctx context.Context) error {
		body, info, _, err := minio.Core{Client: s.client}.GetObject(ctx, s.Bucket, s.Prefix+name, options)
		if minio.ToErrorResponse(err).Code == "InvalidRange" { // the object ends before the offset
			return nil
		}
		if err != nil {
			return err
		}
		if info.Size >= 0 {
			length = min(length, info.Size)
		}
		data = make([]byte, length)
		_, err = io.ReadFull(body, data)
		return errors.Join(err, body.Close())
	})
	return data, err
}

func (s *store) List(ctx context.Context, folder, after string) (objects []node.BucketObject, err error) {
	options := minio.ListObjectsOptions{Prefix: s.Prefix + folder}
	if after != "" {
		options.StartAfter = options.Prefix + after
	}
	err = s.do(ctx, func(ctx context.Context) error {
		for o := range s.client.ListObjectsIter(ctx, s.Bucket, options) {
			if o.Err != nil {
				return o.Err
			}
			if name := strings.TrimPrefix(o.Key, options.Prefix); name > after {
				objects = append(objects, node.BucketObject{Name: name, Size: o.Size})
			}
		}
		return ctx.Err() // a listing that it ends is incomplete
	})
	if errors.Is(err, fs.ErrNotExist) { // some stores say so of an empty folder
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	slices.SortFunc(objects, func(a, b node.BucketObject) int { return strings.Compare(a.Name, b.Name) }) // folders come after the objects of a page
	return objects, nil
}

func (s *store) Delete(ctx context.Context, names []string) error {
	for batch := range slices.Chunk(names, deletesAtOnce) {
		objects := make(chan minio.ObjectInfo, len(batch))
		for _, name := range batch {
			objects <- minio.ObjectInfo{Key: s.Prefix + name}
		}
		close(objects)
		if err := s.do(ctx, func(ctx context.Context) (err error) {
			for failed := range s.client.RemoveObjects(ctx, s.Bucket, objects, minio.RemoveObjectsOptions{}) {
				if err == nil && minio.ToErrorResponse(failed.Err).Code != "NoSuchKey" {
					err = failed.Err
				}
			}
			return cmp.Or(err, ctx.Err())
		}); err != nil {
			return err
		}
	}
	return nil
}
