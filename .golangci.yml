version: "2"
linters:
  default: none
  enable:
    - copyloopvar
    - depguard
    - errcheck
    - errorlint
    - forbidigo
    - govet
    - ineffassign
    - lll
    - makezero
    - misspell
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unused
    - usetesting
  settings:
    depguard:
      rules:
        core:
          list-mode: strict
          files: ["**/core/**/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/highwater-log/highwater/core
            - github.com/klauspost/crc32
        server:
          files: ["**/server/**/*.go", "!$test"]
          deny:
            - pkg: github.com/highwater-log/highwater/sim
              desc: production code never knows the simulator
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^http\.Default
          msg: use a client or a mux of your own
        - pattern: ^log\.(Print|Fatal|Panic)
          msg: use slog
    govet:
      enable: [nilness]
    lll:
      line-length: 120
      tab-width: 4
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: dot-imports
        - name: error-return
        - name: error-strings
        - name: exported
        - name: increment-decrement
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: unexported-return
        - name: var-naming
          arguments: [["ID", "URL"], [], [{skip-package-name-checks: true}]]
  exclusions:
    rules:
      - linters: [forbidigo, errcheck]
        path: _test\.go
formatters:
  enable: [gofmt]
