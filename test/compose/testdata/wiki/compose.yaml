# A project that has everything on the proxy's network, so that the blog finds a second db there.
name: wiki
x-defaults: &defaults
  image: apps
  restart: always
  stop_grace_period: 0s
services:
  app:
    <<: *defaults
    command: socat TCP4-LISTEN:80,fork,reuseaddr TCP4:db:80
    networks:
      shared: {aliases: [wiki]}
  db:
    <<: *defaults
    command: sh -c 'echo wiki >/tmp/index.html; exec httpd -f -h /tmp'
    networks: [shared]
networks:
  shared: {external: true}
