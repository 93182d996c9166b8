FROM postgres:17.6
RUN apt-get update && apt-get install -y --no-install-recommends patroni python3-etcd && rm -rf /var/lib/apt/lists/*
COPY --chown=postgres patroni.yml start.sh create-database.sh /patroni/

ENV PATRONICTL_CONFIG_FILE=/patroni/patroni.yml
USER postgres
STOPSIGNAL SIGTERM
ENTRYPOINT ["sh", "/patroni/start.sh"]
