services:
  web:
    build:
      context: app
      platforms: [linux/amd64, linux/arm64]
    environment: [VERSION]
    ports: ["8080:80"]
    depends_on: [db]
  db:
    image: box
    environment: [VERSION]
    volumes: ["data:/data", "./schema.sql:/schema.sql:ro"]
volumes:
  data: {}
