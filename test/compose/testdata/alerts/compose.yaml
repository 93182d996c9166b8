# An Alertmanager cluster. Each member announces the address of its default route, since no flag names another.
name: alerts
x-member: &member
  image: apps
  restart: always
  stop_grace_period: 5s
  command: >-
    prometheus-alertmanager --config.file=/project/alertmanager.yml --storage.path=/tmp/data --cluster.listen-address=0.0.0.0:9094
    --cluster.peer=am1:9094 --cluster.peer=am2:9094 --cluster.peer=am3:9094
  volumes: [".:/project:ro"]
services:
  am1: {<<: *member, ports: ["9091:9093"]}
  am2: {<<: *member, ports: ["9092:9093"]}
  am3: {<<: *member, ports: ["9093:9093"]}
networks:
  default: {}
