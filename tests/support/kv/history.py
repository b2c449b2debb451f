"""The operations that clients record. All processes share the monotonic clock."""
import json
import math
from dataclasses import dataclass, field
from pathlib import Path

OK, UNKNOWN = "OK", "OUTCOME_UNKNOWN"
REFUSALS = ("CONFLICT", "FENCED", "UNKNOWN_KEY")  # decided by the store
OUTAGES = ("UNAVAILABLE", "NOT_RUNNING")  # without effect


@dataclass
class Operation:
    kind: str  # get, list, watch, put or delete. A watch records its whole view after each batch.
    key: str  # or the prefix
    start: float
    end: float = math.inf
    outcome: str = UNKNOWN  # OK, or the name of an error code
    revision: int = 0
    entries: dict = field(default_factory=dict)  # what was read, as {key: [value, revision]}
    value: str | None = None  # unique to one put
    expected_revision: int | None = None
    fence: int = 0
    request_id: str | None = None
    client: str = ""

    @property
    def is_write(self):
        return self.kind in ("put", "delete")

    @property
    def is_decided(self):
        return self.outcome == OK or self.outcome in REFUSALS


class History:
    """Follows the file to which the clients append. A write is recorded before it starts and again after it ends."""

    def __init__(self, path):
        self.path, self._offset, self._operations = path, 0, {}
        Path(path).touch()

    def read(self):
        with open(self.path, "rb") as file:
            file.seek(self._offset)
            for line in file:
                if not line.endswith(b"\n"):
                    break
                self._offset += len(line)
                identity, fields = json.loads(line)
                self._operations[identity] = Operation(**fields)
        return list(self._operations.values())
