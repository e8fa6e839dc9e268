//go:build long

package admin_test

import (
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// exchangeWithArchive gets the answers of the routes about the archive that need a node's copy of the metadata.
func exchangeWithArchive(t *testing.T, judge func(operation, base string, r request, want int, code client.Code)) {
	const get, resume, adopt = "GET /v1/archive", "POST /v1/archive/resume", "POST /v1/archive/adopt"
	dir := t.TempDir() // before the shop, so that the node stops before the directory is removed
	shop := shoptest.Start(t)
	ask := func(operation string, want int, code client.Code) {
		t.Helper()
		method, path, _ := strings.Cut(operation, " ")
		judge(operation, "http://"+shop.AdminAddress(), request{method: method, path: path, header: bearer(shoptest.AdminToken)}, want, code)
	}
	ask(get, 200, "")
	ask(resume, 409, client.CodeRefused)
	ask(adopt, 409, client.CodeRefused)

	shop.DeployWithBackups(dir, topiclog.Topics("*", topiclog.Files("events")))
	createLog(t, shop.Admin, "orders", 1, client.TopicSettings{"log.local_age": "1h"})
	catalog := topiclog.ArchivesOf(shop.System())
	shop.Until("the archive has begun", func() bool { return catalog.State().Key != 0 && catalog.State().Marker != 0 })
	ask(get, 200, "")
	ask(resume, 204, "")

	// A restored cluster has the keys of the old one, whose folder is at the destination.
	must(0, archive.PutMarker(t.Context(), bucket.Directory(dir), "old", 1))(t)
	must(0, catalog.AddKey(t.Context(), &archive.Key{ID: 1, Owner: "old", Secret: make([]byte, archive.SecretBytes)}))(t)
	ask(adopt, 204, "")
}
