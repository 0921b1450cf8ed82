"""Runs SQL on the table with DuckDB, and prints one JSON object for each row.

Usage: query.py 'SELECT count(*) FROM orders'
"""

import json
import sqlite3
import sys
from contextlib import closing
from importlib.resources import files
from pathlib import Path

import duckdb

NAMESPACE, TABLE = "shop", "orders"  # as in sink.properties
STATE = Path(__file__).parent / "state"


def find_metadata():
    """Returns the path of the table's current metadata file, or None if the sink has not created the table."""
    if not (STATE / "catalog.db").exists():
        return None
    with closing(sqlite3.connect(STATE / "catalog.db")) as catalog:
        if not catalog.execute("SELECT 1 FROM sqlite_master WHERE name = 'iceberg_tables'").fetchone():
            return None
        row = catalog.execute(
            "SELECT metadata_location FROM iceberg_tables WHERE table_namespace = ? AND table_name = ?",
            (NAMESPACE, TABLE),
        ).fetchone()
    return row and row[0]


def query(metadata, sql, parameters=()):
    """Returns the rows of a query as dictionaries. The query can name the table without its namespace."""
    with duckdb.connect() as db:
        for name in "avro", "iceberg":
            db.load_extension(str(next(files(f"duckdb_extension_{name}").rglob("*.duckdb_extension"))))
        db.sql("FROM iceberg_scan('{}')".format(metadata.replace("'", "''"))).create_view(TABLE)
        result = db.execute(sql, parameters)
        columns = [column[0] for column in result.description]
        return [dict(zip(columns, row)) for row in result.fetchall()]


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    metadata = find_metadata() or sys.exit(f"the table {NAMESPACE}.{TABLE} does not exist: the first record creates it")
    for row in query(metadata, sys.argv[1]):
        print(json.dumps(row, default=str))
