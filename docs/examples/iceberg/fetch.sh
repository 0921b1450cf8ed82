#!/bin/sh
# Downloads Kafka Connect, the Iceberg sink and DuckDB into lib. pom.xml and requirements.txt pin their versions.
set -eu
cd "$(dirname "$0")"

copy() {
	mvn -q -B -P "$1" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$PWD/lib/$2"
}
rm -rf lib # Otherwise two versions of an artifact could be on the class path.
copy connect connect
copy sink plugins/iceberg
python3 -m venv lib/python
lib/python/bin/pip install -q --no-compile -r requirements.txt
