# The root file system of the plugin, which docs/runtimes/docker.md shows how to make.
FROM debian:12-slim
RUN apt-get update && apt-get install --yes --no-install-recommends iptables && rm -rf /var/lib/apt/lists/*
COPY dnetd /usr/bin/dnetd
COPY start /usr/bin/start
RUN mkdir /data
