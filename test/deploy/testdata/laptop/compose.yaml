# Each kind of path that a checkout has and the hosts mount. The containers listen late.
x-box: &box {image: box, restart: always}
services:
  web:
    <<: *box
    environment: {VERSION: "${VERSION:-1}", DELAY: "${DELAY:-0}"}
    ports: ["8080:80"]
    secrets: [token]
    configs: [motd]
    volumes: [{type: bind, source: ./conf, target: /conf, read_only: true}]
    develop: {watch: [{action: sync, path: ./conf, target: /conf, ignore: [cache/]}]}
  db:
    <<: *box
    volumes: ["./data:/data", "bound:/bound:ro"]
  uploads:
    <<: *box
    profiles: [uploads]
    volumes: ["./uploads:/uploads"]
secrets: {token: {file: token}}
configs: {motd: {file: conf/motd}}
volumes: {bound: {driver: local, driver_opts: {type: none, o: bind, device: ./conf}}}
