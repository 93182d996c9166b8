# Fixed addresses at the start of the subnet, which start after an automatic one, and a shared network namespace.
services:
  client:
    image: box
  dns:
    image: box
    container_name: fixed-dns
    environment: {VERSION: dns}
    networks:
      default: {ipv4_address: 172.29.0.2, ipv6_address: "fd00:29::2"}
  vpn:
    image: box
    command: sh -c 'trap exit TERM; sleep 1d & wait'
    ports: ["8081:80"]
    networks:
      default: {ipv4_address: 172.29.0.3}
  panel:
    image: box
    environment: {VERSION: panel}
    network_mode: service:vpn
networks:
  default:
    enable_ipv6: true
    ipam:
      config: [{subnet: 172.29.0.0/24}, {subnet: "fd00:29::/64"}]
