"""Records of a metadata log from the bytes of a Fetch or of a file: batches of magic 2, uncompressed."""
import functools
import struct

import kmsg
from batches import Batch, Reader, split


@functools.lru_cache(maxsize=None)
def names():
    out = {}
    for path in (kmsg.ROOT / "schema/messages").glob("*Record.json"):
        schema = kmsg.schema(path.stem)
        if schema["type"] == "metadata" and not path.stem.startswith("Remote"):  # Tiered storage has keys of its own.
            out[schema["apiKey"]] = path.stem
    return out


def records(data):
    """(offset, name, version, fields) of each record; control records as (offset, "control", type, bytes)."""
    out = []
    for batch in map(Batch, split(data, 61)):
        assert batch.magic == 2 and batch.attributes & 7 == 0, "not a plain batch of magic 2"
        for offset, _, key, value, _ in batch.records():
            if batch.attributes & 32:
                out.append((offset, "control", struct.unpack(">hh", key)[1], value))
                continue
            frame = Reader(value)
            assert key is None and frame.unsigned() == 1, "not framed as a metadata record"
            name, version = names()[frame.unsigned()], frame.unsigned()
            out.append((offset, name, version, kmsg.decode(name, version, value[frame.at:])))
    return out
