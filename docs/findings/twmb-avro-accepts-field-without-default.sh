#!/usr/bin/env bash
# twmb/avro 1.11.0: CheckCompatibility accepts a new field without a default, if its union starts with null.
#
# The library infers a null default. The specification's schema resolution requires an error, and Apache Avro reports
# one, so a registry that relies on this check admits a schema whose readers cannot read old records.
#
# Needs Go and Python 3. The output seen is in $want.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
writer='{"type":"record","name":"R","fields":[]}'
reader='{"type":"record","name":"R","fields":[{"name":"note","type":["null","string"]}]}'
cat >main.go <<'GO'
package main

import (
	"fmt"
	"os"

	"github.com/twmb/avro"
)

func main() {
	fmt.Println("twmb/avro:", avro.CheckCompatibility(avro.MustParse(os.Args[1]), avro.MustParse(os.Args[2])))
}
GO
cat >main.py <<'PY'
import sys
from avro import compatibility, schema

writer, reader = map(schema.parse, sys.argv[1:])
result = compatibility.ReaderWriterCompatibilityChecker().get_compatibility(reader, writer)
print("Apache Avro:", *[i.name for i in result.incompatibilities])
PY
go mod init finding
go get github.com/twmb/avro@v1.11.0
python3 -m pip install -q --no-compile --target lib avro==1.12.2 >&2
want='twmb/avro: <nil>
Apache Avro: reader_field_missing_default_value'
got=$(go run . "$writer" "$reader" && PYTHONPATH=lib python3 main.py "$writer" "$reader")
echo "$got"
[ "$got" = "$want" ]
