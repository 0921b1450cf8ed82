"""Prepares the cluster in BOOTSTRAP_SERVERS for the sink, which must not be running.

Run this before the first start, and after each restore or promotion, before producers write to the new cluster. It can
be repeated after a failure. README.md explains the steps.
"""

import json
import os
import subprocess
import sys
import uuid

from query import STATE, TABLE, find_metadata, query

TOPIC, GROUP = "orders", "connect-orders"  # as in sink.properties; the group is named after the connector
START = STATE / "start.json"  # the current control topic, and the offsets at which the sink began with it


def highwater(*args):
    bootstrap = os.environ.get("BOOTSTRAP_SERVERS", "127.0.0.1:9092")
    result = subprocess.run(["highwater", *args, "-b", bootstrap], stdout=subprocess.PIPE, text=True)
    if result.returncode != 0:
        sys.exit(f"{result.stdout}highwater {' '.join(args)} has failed: correct that, and run prepare.py again")
    return result.stdout


def reset(group, topic, position, *flags):
    """Sets a group's offsets, and returns them by partition. A position beyond the end of a log means its end."""
    output = highwater("group", "reset", group, "--topic", topic, "--to", str(position), "--output", "json", *flags)
    return {change["partition"]: change["to"] for change in json.loads(output)[0]["changes"]}


def find_next_offsets():
    """Returns the first offset that the table lacks, for each partition that the sink has known."""
    metadata = find_metadata()
    if not metadata:
        return {}
    if not START.exists():
        sys.exit(f"the table exists, but {START} is missing: put it back, or begin with a new table")
    start = json.loads(START.read_text())
    offsets = {int(partition): offset for partition, offset in start["offsets"].items()}
    # Rows of earlier control topics do not count, because a restored cluster gives their offsets to other records.
    sql = f"SELECT kafka_partition, max(kafka_offset) AS last FROM {TABLE} WHERE control_topic = ? GROUP BY ALL"
    for row in query(metadata, sql, [start["control_topic"]]):
        offsets[row["kafka_partition"]] = row["last"] + 1
    return offsets


def main():
    wanted, offsets = find_next_offsets(), {}
    for partition in reset(GROUP, TOPIC, "start", "--dry-run"):
        offsets |= reset(GROUP, f"{TOPIC}:{partition}", wanted.get(partition, "start"))
        print(f"partition {partition} of {TOPIC} continues at offset {offsets[partition]}")

    # The table remembers how far each control topic has been committed, so a name must never be used again.
    control_topic = f"iceberg-control-{uuid.uuid4().hex[:12]}"
    highwater("topic", "create", control_topic, "--partitions", "1")
    # Without an offset, a coordinator that is restarted before its first commit would skip the announced files.
    reset(f"{GROUP}-coord", control_topic, "start")

    STATE.mkdir(exist_ok=True)
    temporary = START.with_suffix(".tmp")
    temporary.write_text(json.dumps({"control_topic": control_topic, "offsets": offsets}))
    temporary.replace(START)
    print(f"the control topic is {control_topic}")


if __name__ == "__main__":
    main()
