services:
  app:
    ports: ["8082:80"]
