# Names such as etcd-host1 come from the option "named" in compose.hosts.
name: failover

x-check: &check
  interval: 10s
  start_period: 5m
  start_interval: 2s

x-redis: &redis
  image: redis:8
  restart: always
  user: redis
  environment:
    FIRST_MASTER: redis-host1

services:
  web:
    build: web
    restart: always
    ports: ["80:8000"]
    secrets: [app_password]
    healthcheck:
      <<: *check
      test: wget -q -O - http://127.0.0.1:8000/health
    depends_on: [proxy]

  # Clients reach both databases at the name "proxy", which leads to the current primaries.
  proxy:
    image: haproxy:3.0
    restart: always
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]
    sysctls:
      net.ipv4.tcp_retries2: 4 # give up on a lost primary after 6 s, instead of 15 minutes
    depends_on: [postgres, redis]

  postgres:
    build: postgres
    restart: always
    stop_grace_period: 1m
    environment:
      PATRONI_ETCD3_HOSTS: etcd-host1:2379,etcd-host2:2379,etcd-host3:2379
    secrets: [admin_password, app_password]
    volumes: ["postgres:/var/lib/postgresql/data"]
    healthcheck:
      <<: *check
      test: [CMD, python3, -c, "import urllib.request as r; r.urlopen('http://127.0.0.1:8008/readiness')"]
    depends_on: [etcd]

  # Patroni elects PostgreSQL's primary here. This is not the etcd of dnet's own cluster.
  etcd:
    build: etcd
    restart: always
    environment:
      ETCD_INITIAL_CLUSTER: etcd-host1=http://etcd-host1:2380,etcd-host2=http://etcd-host2:2380,etcd-host3=http://etcd-host3:2380
    volumes: ["etcd:/data"]
    healthcheck:
      <<: *check
      test: etcdctl endpoint health

  redis:
    <<: *redis
    command: sh /scripts/redis.sh
    volumes: ["./redis:/scripts:ro", "redis:/data"]
    healthcheck:
      <<: *check
      test: redis-cli ping | grep PONG

  sentinel:
    <<: *redis
    command: sh /scripts/sentinel.sh
    volumes: ["./redis:/scripts:ro", "sentinel:/data"]
    healthcheck:
      <<: *check
      test: redis-cli -p 26379 ping | grep PONG
    depends_on: [redis]

volumes:
  postgres:
  etcd:
  redis:
  sentinel:

secrets:
  admin_password:
    file: secrets/admin_password
  app_password:
    file: secrets/app_password
