# Caddy balances over nginx. A second nginx resolves its upstream once, as it starts. PostgreSQL has a streaming replica.
name: shop
x-defaults: &defaults
  image: apps
  restart: always
  stop_grace_period: 5s
services:
  web:
    <<: *defaults
    image: web
    build:
      context: web
      network: none
      args: {VERSION: "${VERSION:-1}"}
    networks:
      front: {aliases: [www]}
      back: {}
  proxy:
    <<: *defaults
    command: caddy run --adapter caddyfile --config /project/Caddyfile
    volumes: [".:/project:ro"]
    ports: ["8080:80"]
    networks: [front]
  admin:
    <<: *defaults
    command: nginx -c /project/admin.conf
    volumes: [".:/project:ro"]
    depends_on: [proxy]
    ports: ["8081:80"]
    networks: [front]
  db:
    <<: *defaults
    user: nobody
    command: sh /project/primary.sh
    stop_signal: SIGINT
    volumes: [".:/project:ro"]
    networks: [back]
  replica:
    <<: *defaults
    user: nobody
    command: sh /project/replica.sh
    stop_signal: SIGINT
    volumes: [".:/project:ro"]
    depends_on: [db]
    networks: [back]
networks:
  front: {}
  back: {internal: true}
