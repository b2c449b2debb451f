"""Inspects and damages the rows in a node's database. `state_dir` is the node's --dir."""
import contextlib
import hashlib
import os
import sqlite3


def path(state_dir):
    return os.path.join(state_dir, "state", "state.db")


def _execute(state_dir, statement, *parameters):
    with contextlib.closing(sqlite3.connect(f"file:{path(state_dir)}?mode=rw", uri=True)) as db, db:
        return db.execute(statement, parameters).fetchone()


def read(state_dir, name):
    """Returns the row's bytes, or None."""
    row = _execute(state_dir, "SELECT value FROM records WHERE name = ?", name)
    return row and row[0]


def find(state_dir, kind):
    """Returns the name of a signed record of this kind, or None."""
    row = _execute(state_dir, "SELECT name FROM records WHERE name GLOB ?", f"record/{kind}/*")
    return row and row[0]


def write(state_dir, name, value):
    checksum = hashlib.blake2s(name.encode() + b"=" + value).digest()
    _execute(state_dir, "REPLACE INTO records VALUES (?, ?, ?)", name, value, checksum)


def corrupt(state_dir, name):
    """Flips one bit of the row."""
    value = bytearray(read(state_dir, name))
    value[len(value) // 2] ^= 1
    _execute(state_dir, "UPDATE records SET value = ? WHERE name = ?", value, name)


def delete(state_dir, pattern):
    _execute(state_dir, "DELETE FROM records WHERE name GLOB ?", pattern)


@contextlib.contextmanager
def locked(state_dir):
    """Makes the node's writes fail."""
    with contextlib.closing(sqlite3.connect(path(state_dir))) as connection:
        connection.execute("BEGIN IMMEDIATE")
        yield
