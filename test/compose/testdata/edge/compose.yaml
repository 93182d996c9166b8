# One reverse proxy for the projects blog and wiki.
name: edge
services:
  edge:
    image: apps
    restart: always
    stop_grace_period: 5s
    command: caddy run --adapter caddyfile --config /project/Caddyfile
    volumes: [".:/project:ro"]
    ports: ["8082:8082", "8083:8083"]
    networks: [shared]
networks:
  shared: {external: true}
