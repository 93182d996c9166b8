FROM debian:13-slim
RUN apt-get update && apt-get install -y --no-install-recommends etcd-server etcd-client && rm -rf /var/lib/apt/lists/*
COPY start.sh /

CMD ["sh", "/start.sh"]
