#!/usr/bin/env bash
# TypeBox 1.4.9 with Ajv 8.21.0: a schema that uses one Cyclic type in two properties cannot be compiled.
#
# TypeBox copies the type's $defs, with their $id, to each use. Its own checker accepts the result, but Ajv refuses the
# repeated ID although both definitions are equal. A serializer that validates with Ajv fails on the second property.
#
# Needs Node.js. The output seen is in $want.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
npm install --silent --prefix . --ignore-scripts --no-audit typebox@1.4.9 ajv@8.21.0 >&2
cat >main.mjs <<'JS'
import Ajv from 'ajv/dist/2019.js'
import T from 'typebox'
import Value from 'typebox/value'

const list = T.Cyclic({ N: T.Array(T.Ref('N')) }, 'N')
for (const schema of [T.Object({ a: list }), T.Object({ a: list, b: list })]) {
  const value = { a: [[]], b: [] }
  let verdict
  try {
    verdict = new Ajv().compile(JSON.parse(JSON.stringify(schema)))(value)
  } catch (error) {
    verdict = error.message
  }
  console.log(`TypeBox: ${Value.Check(schema, value)}, Ajv: ${verdict}`)
}
JS
want='TypeBox: true, Ajv: true
TypeBox: true, Ajv: reference "N" resolves to more than one schema'
got=$(node main.mjs)
echo "$got"
[ "$got" = "$want" ]
