.PHONY: build check test race lint fuzz bench sim e2e proto upgrades release
FUZZTIME ?= 10s
KILLS ?= 10

build: ; CGO_ENABLED=0 go build -trimpath -ldflags='-s -w' -o bin/ ./node/rivven-node
check: ; bash .ci/run format lint quick
test: ; RIVVEN_LONG_TESTS=1 go test -timeout 30m ./...
race: ; go test -tags long -race -timeout 60m ./actors/... ./raftactor/... ./remote/... ./ringactor/... ./swimactor/... ./node ./node/admin/... ./node/cli/...
lint: ; bash .ci/run lint lint_versus
fuzz: ; bash .ci/fuzz $(FUZZTIME)
bench: ; go test -run '^$$' -bench . -benchmem ./...
sim: ; go test -count=1 -v -timeout 60m ./testkit/worlds -run '^Test(Cluster|Durable|Bank|Topics)$$' -testkit.seeds=150 -testkit.twice
e2e: ; go test -tags long -count=1 -v ./node/e2e -timeout 60m -e2e.kills=$(KILLS)
proto: ; bash .ci/proto
upgrades: ; bash .ci/run upgrades
release: upgrades ; go run -C node/deploy/release . -root $(CURDIR) -out $(CURDIR)/dist
