"""Keeps notes in PostgreSQL, and counts visits in Redis. It reaches both through HAProxy."""

import threading
from pathlib import Path

from flask import Flask, request
from pg8000.native import Connection, Error
from redis import Redis

app = Flask(__name__)
redis = Redis("proxy", socket_timeout=5)
password = Path("/run/secrets/app_password").read_text().strip()
PLAIN_TEXT = {"Content-Type": "text/plain; charset=utf-8"}
thread = threading.local()


def query(statement, **values):
    """Run a statement on this thread's connection. Connect again first unless it leads to the primary."""
    try:
        # This fails on a standby too, which a starting HAProxy takes for a primary until its first check.
        thread.db.run("SET transaction_read_only = off")
    except (AttributeError, Error, OSError):
        thread.db = Connection("notes", host="proxy", password=password, timeout=5)
    return thread.db.run(statement, **values)


@app.get("/")
def list_notes():
    notes = "".join(f"{text}\n" for (text,) in query("SELECT text FROM notes ORDER BY id"))
    return f"{notes}visits: {redis.incr('visits')}\n", PLAIN_TEXT


@app.post("/")
def add_note():
    query("INSERT INTO notes (text) VALUES (:text)", text=request.form["text"])
    return "saved\n", PLAIN_TEXT


@app.get("/health")
def health():
    return "ok\n", PLAIN_TEXT
