# Two services with the usual network settings. The file "facts" prints what they see.
services:
  front:
    image: box
    ports: ["8080:80"]
    links: ["app:backend"]
  app:
    image: box
    ports: ["8081:80"]
    networks: {default: {aliases: [api]}}
networks:
  default: {enable_ipv6: true}
