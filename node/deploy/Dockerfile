# The image of rivven-node: the program, and the public CAs for a collector of traces. Build it in the root of the repository:
#
#     docker build -f node/deploy/Dockerfile -t rivven-node .
#
# For an app that calls cli.MainWith, build in the root of its module and name its main package. If
# its go.mod replaces a module by a directory outside, run "go mod vendor" first. In the image the
# app is called rivven-node too, so the manifests and the runbooks apply as they are. The build sees
# all files that the .dockerignore of the app doesn't exclude.
#
#     docker build -f path/to/this/Dockerfile --build-arg PACKAGE=. -t my-app .
#
# It runs as user 65532, and writes below /var/lib/rivven only, so its root file system can be read-only.

FROM golang:1.27 AS build
WORKDIR /src
ARG PACKAGE=./node/rivven-node
COPY . .
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/root/.cache/go-build CGO_ENABLED=0 go build -trimpath -ldflags='-s -w' -o /out/rivven-node "$PACKAGE" && mkdir /out/data

FROM scratch
COPY --from=build /out/rivven-node /usr/bin/rivven-node
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build --chown=65532:65532 /out/data /var/lib/rivven
ENV RIVVEN_DATA_DIR=/var/lib/rivven
USER 65532:65532
VOLUME /var/lib/rivven
# With RIVVEN_REMOTE_TCP=true, the nodes also need 9093/tcp.
EXPOSE 9093/udp 7946/udp 9095/tcp
ENTRYPOINT ["/usr/bin/rivven-node"]
CMD ["run"]
