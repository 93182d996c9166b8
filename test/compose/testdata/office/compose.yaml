# A laptop finds a printer by mDNS and by SSDP-style multicast. The printer's panel shares its network namespace.
# A router connects the office to a lab, whose meter is on the router's host.
name: office
x-defaults: &defaults
  image: apps
  restart: always
  # With 0s, Docker can handle a container's exit twice, and then unmounts the root directory of the restarted container.
  stop_grace_period: 1s
x-avahi: &avahi
  <<: *defaults
  command: sh /project/avahi.sh
  volumes: [".:/project:ro"]
services:
  printer:
    <<: *avahi
    hostname: inkjet
  panel:
    <<: *defaults
    network_mode: service:printer
    command: >-
      sh -c 'echo panel >/tmp/index.html; httpd -h /tmp;
      exec socat UDP4-RECVFROM:1900,ip-add-membership=239.255.255.250:0.0.0.0,fork "SYSTEM:read question; echo inkjet"'
  laptop:
    <<: *avahi
    cap_add: [NET_ADMIN]
  router:
    <<: *defaults
    command: sleep 1d
    cap_add: [NET_ADMIN]
    sysctls: {net.ipv4.ip_forward: 1}
    networks: [default, lab]
  meter:
    <<: *defaults
    command: sh -c 'echo meter >/tmp/index.html; exec httpd -f -h /tmp'
    cap_add: [NET_ADMIN]
    networks: [lab]
networks:
  default: {}
  lab: {}
