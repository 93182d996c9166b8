# Servers that exit at once at their stop signal, have no health check, and listen late.
x-box: &box {image: box, restart: always}
services:
  web:
    <<: *box
    environment: {VERSION: "${VERSION:-1}", DELAY: 3}
    ports: ["${PORT:-8080}:80"]
  single:
    <<: *box
    environment: {VERSION: "${SINGLE:-1}"}
    healthcheck: {test: "wget -qO- 127.0.0.1 | grep -v ^bad", interval: 1s, retries: 5}
    ports: ["8081:80"]
    deploy: {update_config: {order: start-first}}
  proxy:
    <<: *box
    profiles: [proxy]
    environment: {VERSION: proxy}
    ports: ["8080:80"]
