# An application without a health check, which needs two seconds to start and asks its database for each page.
services:
  proxy:
    image: nginx
    command: /usr/sbin/nginx -c /etc/proxy.conf
    ports: ["8080:80"]
    depends_on: [app]
  app:
    image: box
    container_name: backend
    command: sh /code/run
    environment: {VERSION: "${VERSION:-1}"}
    volumes: ["./code:/code"]
    expose: [80]
    labels: {traefik.enable: "true", traefik.http.routers.app.rule: "PathPrefix(`/`)"}
    depends_on: [db]
  db:
    image: box
    environment: {DELAY: "2"}
    volumes: ["data:/data"]
volumes:
  data:
