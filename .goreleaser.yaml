# Release archives and packages. Run `make dist`.
version: 2
project_name: highwater
dist: out/dist

builds:
  - main: ./cmd/highwater
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    ldflags: [-s -w]
    targets: [linux_amd64, linux_arm64, darwin_arm64]

snapshot: # an untagged build sorts after the last tag and after earlier commits
  version_template: '{{ trimprefix .Tag "v" }}+{{ .Env.COMMIT }}'

archives:
  - files:
      - LICENSE
      - README.md
      - {src: out/THIRD_PARTY_LICENSES, dst: THIRD_PARTY_LICENSES}
      - docs/operating/*.md
      - docs/deploy/**

nfpms:
  - formats: [deb, rpm]
    file_name_template: "{{ .ConventionalFileName }}"
    description: Replicated, partitioned log that speaks the Kafka protocol
    maintainer: The Highwater authors <highwater-log@users.noreply.github.com>
    homepage: https://github.com/highwater-log/highwater
    license: Apache-2.0
    section: database
    contents:
      - {src: docs/deploy/package/server.properties, dst: /etc/highwater/server.properties, type: config|noreplace}
      - {src: docs/deploy/package/highwater.service, dst: /usr/lib/systemd/system/highwater.service}
      - {src: docs/deploy/monitoring/*, dst: /usr/share/highwater/monitoring/}
      - {src: docs/operating/*.md, dst: /usr/share/doc/highwater/}
      - {src: LICENSE, dst: /usr/share/doc/highwater/copyright}
      - {src: out/THIRD_PARTY_LICENSES, dst: /usr/share/doc/highwater/THIRD_PARTY_LICENSES}
    scripts:
      postinstall: docs/deploy/package/postinstall.sh
      preremove: docs/deploy/package/preremove.sh
    overrides:
      deb: {dependencies: [passwd]}
      rpm: {dependencies: [/usr/sbin/useradd]}

changelog:
  disable: true

release: # publishing is a separate step
  disable: true
