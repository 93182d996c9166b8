# Each kind of place for a project's files: a mounted file, data in the directory, a volume, and a path outside the project.
x-box: &box {image: box, restart: always}
services:
  web:
    <<: *box
    environment: {VERSION: "${VERSION:-1}"}
    healthcheck: {test: wget -qO- 127.0.0.1, interval: 1h, start_period: 1m, start_interval: 300ms}
    ports: ["8080:80"]
    volumes: ["./motd:/motd:ro"]
  uploads:
    <<: *box
    volumes: ["./data:/data"]
  db:
    <<: *box
    volumes: ["./rows:/rows", "index:/index", "/var/lib/outside:/outside:ro"]
volumes:
  index:
