# No default network, but an outer and an internal one; a link, a bind mount, two kinds of volume, and a port on 127.0.0.1.
services:
  web:
    image: box:1
    restart: always
    environment: {VERSION: "${VERSION:-1}", PASSWORD: hunter2}
    healthcheck: {test: "wget -qO- 127.0.0.1 | grep -v ^bad", interval: 2s, retries: 2}
    ports: ["8080:80", "127.0.0.1:8090:80"]
    links: ["db:database"]
    volumes: ["./motd:/motd:ro"]
    networks: [front, back]
  db:
    image: box:1
    environment: {VERSION: db}
    volumes: ["data:/data", /scratch]
    networks: [back]
networks:
  front:
  back: {internal: true}
volumes:
  data:
