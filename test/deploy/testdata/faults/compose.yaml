# Services with faults that ps must name.
services:
  vpn:
    image: box
    environment: {VERSION: "${SECRET}"}
  web:
    image: box
    command: [sleep, "9999"]
    stop_signal: SIGKILL
    network_mode: service:vpn
  crash:
    image: box
    command: [sh, -c, "echo starting; sleep 2; echo cannot read the key >&2; exit 1"]
    restart: always
    profiles: [crash]
