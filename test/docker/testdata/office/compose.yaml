# A project that uses a network which is there already, and one that others may use by its name.
services:
  mail:
    extends: {file: common.yaml, service: server}
    command: ["sh", "-c", "echo mail > /index.html; exec httpd -f -p 80 -h /"]
    networks:
      shared:
      rooms: {mac_address: "02:00:00:00:61:01"}
    ports: ["192.0.2.1:8085:80"]
  files:
    extends: {file: common.yaml, service: server}
    command: ["sh", "-c", "echo files > /index.html; exec httpd -f -p 80 -h /"]
    networks: [rooms]
  alone:
    extends: {file: common.yaml, service: server}
    command: ["sh", "-c", "echo alone > /index.html; exec httpd -f -p 80 -h /"]
    network_mode: none
  old:
    extends: {file: common.yaml, service: server}
    command: ["sh", "-c", "echo old > /index.html; exec httpd -f -p 80 -h /"]
    network_mode: bridge
    ports: ["8086:80"]
  trial:
    extends: {file: common.yaml, service: server}
    profiles: [trial]
networks:
  shared: {external: true, name: company}
  rooms: {name: rooms, attachable: true, labels: {floor: "2"}}
