# A RabbitMQ cluster. Erlang names each node by its host name, which is neither the service's name nor the container's.
name: queue
x-node: &node
  image: apps
  stop_grace_period: 5s
  command: sh -c 'mkdir -p /tmp/data; exec /usr/lib/rabbitmq/sbin/rabbitmq-server'
  volumes: [".:/project:ro"]
  environment:
    RABBITMQ_CONFIG_FILE: /project/rabbitmq.conf
    RABBITMQ_ERLANG_COOKIE: twin
    RABBITMQ_MNESIA_BASE: /tmp/data
    RABBITMQ_LOGS: "-"
    # One scheduler that does not spin, since three nodes share the machine.
    ERL_FLAGS: +S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none +Q 4096
services:
  mq1: {<<: *node, hostname: rabbit1}
  mq2: {<<: *node, hostname: rabbit2}
  mq3: {<<: *node, hostname: rabbit3}
networks:
  default: {}
