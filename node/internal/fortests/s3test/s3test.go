// Package s3test is a store on loopback for tests. It speaks as much of the protocol of S3 as backups use,
// and lets a test spoil its answers.
package s3test

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
)

const (
	pageSize    = 2
	objectBytes = 1 << 20
)

// A Network passes the store's answer to a request on to the client, or does something else.
type Network func(w http.ResponseWriter, r *http.Request, answer *httptest.ResponseRecorder)

// Deliver is the Network that works.
func Deliver(w http.ResponseWriter, _ *http.Request, answer *httptest.ResponseRecorder) {
	Send(w, answer, answer.Body.Len())
}

// Send announces a whole answer, and sends at most n bytes of its body. If that is not all, the connection
// breaks when the Network returns.
func Send(w http.ResponseWriter, answer *httptest.ResponseRecorder, n int) {
	maps.Copy(w.Header(), answer.Header())
	w.Header().Set("Content-Length", strconv.Itoa(answer.Body.Len()))
	w.WriteHeader(answer.Code)
	_, _ = w.Write(answer.Body.Next(n)) // the client may be gone
	_ = http.NewResponseController(w).Flush()
}

// Refuse answers with an error of S3.
func Refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

// Start serves the small files of a directory as the bucket "backups", and returns its destination. It
// puts credentials into the environment.
func Start(t *testing.T, dir string, network Network) (destination string) {
	t.Helper()
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := httptest.NewRecorder()
		if err := serve(answer, r, bucket.Directory(dir)); err != nil {
			Refuse(answer, http.StatusNotFound, "NoSuchKey")
		}
		network(w, r, answer)
	}))
	t.Cleanup(server.Close)
	return "s3://backups?region=test&endpoint=" + server.URL
}

func serve(w http.ResponseWriter, r *http.Request, d bucket.Directory) error {
	name := strings.TrimPrefix(r.URL.Path, "/backups")[1:]
	body, err := io.ReadAll(r.Body)
	switch {
	case err != nil:
		return err
	case r.Method == http.MethodPut:
		return d.Put(r.Context(), name, body)
	case r.Method == http.MethodPost:
		var request struct {
			Names []string `xml:"Object>Key"`
		}
		if err := xml.Unmarshal(body, &request); err != nil {
			return err
		}
		_, _ = io.WriteString(w, "<DeleteResult/>")
		return d.Delete(r.Context(), request.Names)
	case name == "":
		return list(w, r, d)
	}
	data, err := d.Get(r.Context(), name, 0, objectBytes)
	if err == nil {
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, crc32.ChecksumIEEE(data)))
		http.ServeContent(w, r, "", time.Unix(1, 0), bytes.NewReader(data))
	}
	return err
}

func list(w io.Writer, r *http.Request, d bucket.Directory) error {
	type entry struct {
		Key, Prefix string
		Size        int64
	}
	var page struct {
		XMLName                  xml.Name `xml:"ListBucketResult"`
		Contents, CommonPrefixes []entry
		IsTruncated              bool
		NextContinuationToken    string
	}
	query := r.URL.Query()
	folder := query.Get("prefix")
	objects, err := d.List(r.Context(), folder, cmp.Or(query.Get("continuation-token"), strings.TrimPrefix(query.Get("start-after"), folder)))
	if err != nil {
		return err
	}
	if len(objects) > pageSize {
		objects, page.IsTruncated, page.NextContinuationToken = objects[:pageSize], true, objects[pageSize-1].Name
	}
	for _, o := range objects {
		if strings.HasSuffix(o.Name, "/") {
			page.CommonPrefixes = append(page.CommonPrefixes, entry{Prefix: folder + o.Name})
		} else {
			page.Contents = append(page.Contents, entry{Key: folder + o.Name, Size: o.Size})
		}
	}
	return xml.NewEncoder(w).Encode(page)
}
