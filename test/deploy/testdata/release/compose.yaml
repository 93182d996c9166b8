# nginx in front of a built application that needs a second to start, and a database.
services:
  proxy:
    image: nginx
    restart: always
    command: /usr/sbin/nginx -c /etc/proxy.conf
    ports: ["${PORT:-8080}:80"]
    depends_on: [app]
  app:
    build: app
    restart: always
    environment: {DELAY: "${DELAY:-1}", LIFE: "${LIFE:-1d}"}
    healthcheck: {test: "wget -qO- 127.0.0.1", interval: 5s, start_period: 1m}
    ports: ["1${PORT:-8080}:80"]
    depends_on: [db]
  db:
    image: box
    restart: always
