// Package s3 keeps the backups of a node in a bucket of Amazon S3, or of a store that speaks its protocol. Programs
// that are built on package node/cli have it already. Others add it, so that only those who need it link its client:
//
//	node.Start(ctx, system, cfg, node.WithBuckets(s3.Open))
package s3

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/node"
)

const (
	// requestTimeout lets an object of 12 MiB pass at 50 KiB a second.
	requestTimeout = 5 * time.Minute
	// maxSilence is how long an answer may stall before it counts as broken off.
	maxSilence    = 30 * time.Second
	attempts      = 3
	deletesAtOnce = 1000
	// idleConnections covers the downloads that a node runs at once for readers of archives. The client's default is 16.
	idleConnections = 64
)

var errNoCredentials = errors.New("there are no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, " +
	"write ~/.aws/credentials, or add credentials=instance to the destination")

// Open returns the bucket of a destination, without contacting it:
//
//	s3://BUCKET/PREFIX?endpoint=URL&region=NAME&addressing=host&credentials=instance
//
// All but the bucket is optional. The endpoint and the region default to AWS_ENDPOINT_URL_S3 or
// AWS_ENDPOINT_URL, and AWS_REGION. Credentials come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY,
// or else from the shared credentials file. Only credentials=instance asks the cloud instance for them.
// addressing=host puts the name of the bucket into the host name, and addressing=path into the path.
//
// A download or a listing that breaks off, or stalls for 30 s, goes on where it stopped.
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
	transport, err := minio.DefaultTransport(d.Endpoint.Scheme == "https")
	if err != nil {
		return nil, err
	}
	transport.MaxIdleConnsPerHost = idleConnections
	s, err := newStore(d, watchedTransport{transport, maxSilence})
	if err != nil {
		return nil, err
	}
	return s, nil
}

var lookups = map[bucket.Addressing]minio.BucketLookupType{
	"": minio.BucketLookupAuto, bucket.InHost: minio.BucketLookupDNS, bucket.InPath: minio.BucketLookupPath,
}

func newStore(d bucket.Destination, transport http.RoundTripper) (s *store, err error) {
	if err := d.CheckAddressing(); err != nil { // the endpoint may come from the environment
		return nil, err
	}
	s = &store{Destination: d, credentials: credentials.NewChainCredentials([]credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}})}
	if d.Instance {
		s.credentials = credentials.NewIAM("")
	}
	s.client, err = minio.New(d.Endpoint.Host, &minio.Options{
		Creds: s.credentials, Secure: d.Endpoint.Scheme == "https", Region: cmp.Or(d.Region, os.Getenv("AWS_REGION")), MaxRetries: attempts,
		Transport: transport, BucketLookup: lookups[d.Addressing],
	})
	return s, err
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
		return bucket.Outage(fmt.Errorf("the store at %s can't be reached: %w", s.Endpoint.Host, err))
	}
	switch answer.Code {
	case "NoSuchKey":
		return fs.ErrNotExist
	case "InvalidObjectState":
		return bucket.ErrArchived
	case "NoSuchBucket":
		return fmt.Errorf("the bucket %s does not exist at %s: create it", s.Bucket, s.Endpoint.Host)
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "ExpiredToken":
		return fmt.Errorf("the store at %s refuses the credentials (%s)", s.Endpoint.Host, answer.Code)
	case "AccessDenied":
		return fmt.Errorf("the store at %s denies access to the bucket %s: check the credentials, and that they may list, read, write and delete", s.Endpoint.Host, s.Bucket)
	}
	status := answer.StatusCode
	err = fmt.Errorf("the store at %s answers with the status %d and the code %.60q", s.Endpoint.Host, status, answer.Code)
	if status == http.StatusInsufficientStorage || strings.HasSuffix(answer.Code, "QuotaExceeded") {
		return fmt.Errorf("%w: %w", err, syscall.ENOSPC)
	}
	if status >= http.StatusInternalServerError || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout || answer.Code == "RequestTimeout" {
		return bucket.Outage(err)
	}
	return err
}

func (s *store) Put(ctx context.Context, name string, data []byte) error {
	err := s.do(ctx, func(ctx context.Context) error {
		options := minio.PutObjectOptions{DisableMultipart: true, SendContentMd5: true, DisableContentSha256: true}
		_, err := s.client.PutObject(ctx, s.Bucket, s.Prefix+name, bytes.NewReader(data), int64(len(data)), options)
		return err
	})
	if err == nil || bucket.IsOutage(err) {
		return err
	}
	// A store that never replaces objects also refuses a write that is repeated because its answer was lost.
	stored, readErr := s.Get(ctx, name, 0, int64(len(data))+1)
	if readErr == nil && bytes.Equal(stored, data) {
		return nil
	}
	return err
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
		}); bucket.IsOutage(err) {
			return err
		} else if err != nil {
			return fmt.Errorf("%w; a retention rule may also forbid deleting", err)
		}
	}
	return nil
}
