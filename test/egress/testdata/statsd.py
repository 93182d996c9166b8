"""Sends a statsd counter for each line of input. Like most statsd clients, it resolves its server once and gets no replies."""
import socket
import sys

sockets = {}
for version, family in (("4", socket.AF_INET), ("6", socket.AF_INET6)):
    sockets[version] = socket.socket(family, socket.SOCK_DGRAM)
    sockets[version].connect(("statsd.example.org", 8125))

for line in sys.stdin:
    sockets[line.split()[1]].send(b"builds:1|c")
    print("ok", flush=True)
