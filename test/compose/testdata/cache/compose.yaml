# A Redis Cluster. Each node announces the address of its own host name, and clients follow redirections to it.
name: cache
x-node: &node
  image: apps
  restart: always
  stop_grace_period: 5s
  working_dir: /tmp
  command: >-
    sh -c 'exec redis-server --protected-mode no --save "" --cluster-enabled yes --cluster-node-timeout 2000 --cluster-announce-ip $$(hostname -i)'
services:
  redis1: *node
  redis2: *node
  redis3: *node
networks:
  default: {}
