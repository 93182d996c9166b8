# Development, on your own machine: Flask reloads the code when you save it.
services:
  proxy:
    ports: !override ["127.0.0.1:8000:80"]

  web:
    command: flask run --debug --host 0.0.0.0 --port 8000
    volumes: ["./app:/app:ro"]

secrets:
  db_password: !override
    environment: DB_PASSWORD
