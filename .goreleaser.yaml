# Release archives and packages. Run `make dist`. Times, owners and modes are fixed, so that a commit always gives the
# same files; `make reproducible` checks that.
version: 2
project_name: highwater
dist: out/dist

builds:
  - main: ./cmd/highwater
    env: [CGO_ENABLED=0]
    flags: [-trimpath, -buildvcs=true] # The version comes from the tag, whatever GOFLAGS says.
    ldflags: [-s -w]
    targets: [linux_amd64, linux_arm64, darwin_arm64]
    mod_timestamp: "{{ .CommitTimestamp }}"

snapshot: # an untagged build sorts after the last tag and after earlier commits
  version_template: '{{ trimprefix .Tag "v" }}+{{ .Env.COMMIT }}'

archives:
  - builds_info: {owner: root, group: root, mode: 0755, mtime: "{{ .CommitDate }}"}
    files:
      - {src: LICENSE, info: &file {owner: root, group: root, mode: 0644, mtime: "{{ .CommitDate }}"}}
      - {src: README.md, info: *file}
      - {src: out/THIRD_PARTY_LICENSES, dst: THIRD_PARTY_LICENSES, info: *file}
      - {src: docs/*.md, info: *file}
      - {src: "docs/{benchmarks,concepts,findings,internals,operating,reference,testing,using}/**", info: *file}
      - {src: docs/deploy/**, info: *file}

nfpms:
  - formats: [deb, rpm]
    file_name_template: "{{ .ConventionalFileName }}"
    description: Replicated, partitioned log that speaks the Kafka protocol
    maintainer: The Highwater authors <highwater-log@users.noreply.github.com>
    homepage: https://github.com/highwater-log/highwater
    license: Apache-2.0
    section: database
    mtime: "{{ .CommitDate }}"
    rpm: {buildhost: highwater}
    contents:
      - src: docs/deploy/package/server.properties
        dst: /etc/highwater/server.properties
        type: config|noreplace
        file_info: *file
      - {src: docs/deploy/package/highwater.service, dst: /usr/lib/systemd/system/highwater.service, file_info: *file}
      - {src: docs/deploy/monitoring/*, dst: /usr/share/highwater/monitoring/, file_info: *file}
      - {src: docs/*.md, dst: /usr/share/doc/highwater/, file_info: *file}
      - src: "docs/{benchmarks,concepts,findings,internals,operating,reference,testing,using}/**"
        dst: /usr/share/doc/highwater # A final slash would put all files in one directory.
        file_info: *file
      - {src: LICENSE, dst: /usr/share/doc/highwater/copyright, file_info: *file}
      - {src: out/THIRD_PARTY_LICENSES, dst: /usr/share/doc/highwater/THIRD_PARTY_LICENSES, file_info: *file}
    scripts:
      postinstall: docs/deploy/package/postinstall.sh
      preremove: docs/deploy/package/preremove.sh
    overrides:
      deb: {dependencies: [passwd]}
      rpm: {dependencies: [/usr/sbin/useradd]}

sboms: # CycloneDX, from the list of modules that Go records in each binary
  - artifacts: binary
    documents: ["{{ .ProjectName }}_{{ .Version }}_{{ .Os }}_{{ .Arch }}.cdx.json"]
    cmd: cyclonedx-gomod
    args: [bin, -json, -std, -noserial, -notimestamp, -output, $document, $artifact]

checksum:
  name_template: checksums.txt

changelog:
  disable: true

release: # publishing is a separate step
  disable: true
