# The usual project behind a reverse proxy: its db is on a private network, which stays one of Docker's own.
name: blog
x-defaults: &defaults
  image: apps
  restart: always
  stop_grace_period: 0s
services:
  app:
    <<: *defaults
    command: socat TCP4-LISTEN:80,fork,reuseaddr TCP4:db:80
    networks:
      default: {}
      shared: {aliases: [blog]}
  db:
    <<: *defaults
    command: sh -c 'echo blog >/tmp/index.html; exec httpd -f -h /tmp'
networks:
  shared: {external: true}
