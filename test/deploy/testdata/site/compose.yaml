# Replicas with a mounted directory and a secret, and a database with a volume and a policy.
x-box: &box {image: box, restart: always}
services:
  web:
    <<: *box
    environment: {VERSION: "${VERSION:-1}"}
    healthcheck: {test: wget -qO- 127.0.0.1, interval: 1h, start_period: 1m, start_interval: 300ms}
    ports: ["8080:80"]
    volumes: ["./conf:/conf:ro,z"]
    secrets: [key]
  db:
    <<: *box
    environment: {VERSION: db}
    labels: {app: db}
    volumes: ["data:/data"]
secrets:
  key: {file: ./key}
volumes:
  data: {labels: {edition: "${VERSION:-1}"}}
networks:
  default:
    x-dnet: {policies: {db: {to: app=db, from: name=web}}}
