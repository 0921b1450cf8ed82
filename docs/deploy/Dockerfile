# Build from the repository's root:
#   docker build -f docs/deploy/Dockerfile -t highwater .

FROM --platform=$BUILDPLATFORM docker.io/library/golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETARCH
RUN CGO_ENABLED=0 GOARCH=$TARGETARCH go build -trimpath -ldflags='-s -w' -o /out/highwater ./cmd/highwater && \
    sh docs/deploy/licenses.sh >/out/THIRD_PARTY_LICENSES && mkdir /out/empty

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/highwater /usr/bin/highwater
COPY --from=build /src/LICENSE /out/THIRD_PARTY_LICENSES /usr/share/doc/highwater/
COPY --from=build --chown=65532:65532 /out/empty /var/lib/highwater
COPY --from=build --chown=65532:65532 /out/empty /var/lib/highwater-state
COPY --from=build --chown=65532:65532 /out/empty /tmp
ENV PATH=/usr/bin
ENV HIGHWATER_LOG_DIRS=/var/lib/highwater
ENV HIGHWATER_CLUSTER_ID_DIR=/var/lib/highwater-state
ENV HIGHWATER_LISTENERS=PLAINTEXT://:9092
ENV HIGHWATER_HTTP_LISTENER=0.0.0.0:9644
USER 65532:65532
VOLUME /var/lib/highwater
EXPOSE 9092 9093 9644
ENTRYPOINT ["/usr/bin/highwater"]
CMD ["serve"]
