# Replicas on an external network, with a dnet label of the user's own.
services:
  web:
    image: box
    environment: {VERSION: guest}
    labels: {dnet.service.check: "tcp:80"}
    ports: ["8083:80"]
    networks: [proxy]
networks:
  proxy: {external: true}
