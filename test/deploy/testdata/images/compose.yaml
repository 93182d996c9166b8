# A built image, and one that no registry has.
services:
  app:
    build: app
    ports: ["8080:80"]
  plain:
    image: localhost/plain
