"""Stores notes in PostgreSQL or SQLite. Run as a program, it migrates them to the table of $SCHEMA."""

import contextlib
import os
import sqlite3
import time

import psycopg2

SQLITE = os.environ.get("SQLITE")
TABLE = "notes_" + os.environ["SCHEMA"]
WARM_AT = time.monotonic() + float(os.environ["WARMUP"])


@contextlib.contextmanager
def transaction():
    if SQLITE:
        os.makedirs(os.path.dirname(SQLITE), exist_ok=True)
        connection = sqlite3.connect(SQLITE, timeout=60)
    else:
        connection = psycopg2.connect(host="db", user="postgres")
    with contextlib.closing(connection):
        yield connection.cursor()
        connection.commit()


def application(environ, start_response):
    path, text = environ["PATH_INFO"], os.environ["VERSION"]
    if time.monotonic() < WARM_AT:
        start_response("503 Warming Up", [])
        return []

    if path != "/health":
        with transaction() as cursor:
            if path == "/notes":
                cursor.execute(f"SELECT id FROM {TABLE}")
                text = " ".join(str(row[0]) for row in cursor.fetchall())
            else:
                cursor.execute(f"INSERT INTO {TABLE} VALUES ({int(path[1:])})")

    start_response("200 OK", [("Content-Length", str(len(text)))])
    return [text.encode()]


def migrate():
    with transaction() as cursor:
        cursor.execute("CREATE TABLE IF NOT EXISTS notes_1 (id integer)")
        cursor.execute(f"CREATE TABLE IF NOT EXISTS {TABLE} AS SELECT id FROM notes_1")
        time.sleep(float(os.environ["MIGRATION"]))


if __name__ == "__main__":
    while True:
        try:
            migrate()
            break
        except psycopg2.OperationalError as error:
            print(error, flush=True)
            time.sleep(1)
