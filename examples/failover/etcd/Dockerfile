FROM debian:13-slim
RUN apt-get update && apt-get install -y --no-install-recommends etcd-server etcd-client && rm -rf /var/lib/apt/lists/*

CMD ["sh", "-c", "exec etcd --name $(hostname) --data-dir /data/etcd --auto-compaction-retention 1h \
    --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://$(hostname):2380 \
    --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://$(hostname):2379"]
