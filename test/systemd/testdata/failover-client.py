"""Uses the site of examples/failover in every way that a client can, and logs each success and failure.

Its arguments are the log file, the host's name and the host's address. A line of the log is "TIME PROBE ok [ROW]" or
"TIME PROBE error TEXT". Pooled and waiting clients have no timeout, so they recover only if their connection is closed.
"""

import itertools
import os
import select
import sys
import threading
import time
import urllib.request

import psycopg2
import redis

LOG = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
HOST, ADDRESS = sys.argv[2:]
NUMBERS = itertools.count(time.time_ns())
PAUSE = 0.5
TIMEOUT = 3


def log(probe, *words):
    os.write(LOG, (" ".join([f"{time.time():.3f}", probe, *words]) + "\n").encode())


class Postgres:
    def __init__(self, timeout=None):
        self.connection = psycopg2.connect(
            host="proxy", user="notes", password=os.environ["PASSWORD"], sslmode="disable", gssencmode="disable",
            connect_timeout=timeout or 0, keepalives=0)
        self.connection.autocommit = True

    def write(self, row):
        self.connection.cursor().execute("INSERT INTO notes (text) VALUES (%s); NOTIFY notes", [row])

    def listen(self):
        self.connection.cursor().execute("LISTEN notes")
        while True:
            select.select([self.connection], [], [])
            self.connection.poll()
            if self.connection.notifies:
                self.connection.notifies.clear()
                yield


class Redis:
    def __init__(self, timeout=None):
        self.connection = redis.Redis("proxy", socket_timeout=timeout, retry=redis.retry.Retry(redis.backoff.NoBackoff(), 0))

    def write(self, row):
        self.connection.sadd("notes", row)
        self.connection.publish("notes", "")

    def listen(self):
        subscription = self.connection.pubsub(ignore_subscribe_messages=True)
        subscription.subscribe("notes")
        return subscription.listen()


class Site:
    def __init__(self, timeout):
        self.timeout = timeout

    def write(self, row):
        urllib.request.urlopen(f"http://{ADDRESS}/", f"text={row}".encode(), self.timeout).close()


def write(probe, client):
    row = f"{HOST}-{next(NUMBERS)}"
    client.write(row)
    log(probe, "ok", row)


def new(probe, kind):
    write(probe, kind(TIMEOUT))


def pooled(probe, kind):
    client = kind()
    while True:
        write(probe, client)
        time.sleep(PAUSE)


def waiting(probe, kind):
    for _ in kind().listen():
        log(probe, "ok")


def attempt(way, kind):
    probe = f"{kind.__name__.lower()}/{way.__name__}"
    try:
        way(probe, kind)
    except Exception as error:
        log(probe, "error", *str(error).split()[:20])


def repeat(way, kind):
    while True:
        if way is new:  # a new client does not wait for an earlier one that hangs
            threading.Thread(target=attempt, args=(way, kind)).start()
        else:
            attempt(way, kind)
        time.sleep(PAUSE)


for arguments in [(new, Site), *itertools.product([new, pooled, waiting], [Postgres, Redis])]:
    threading.Thread(target=repeat, args=arguments).start()
threading.Event().wait()
