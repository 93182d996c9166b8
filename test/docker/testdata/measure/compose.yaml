# Meters at fixed addresses, which a collector asks, and a display for this machine only.
name: meters
services:
  collector:
    image: busybox
    command: ["sh", "-c", "echo collector > /index.html; exec httpd -f -p 80 -h /"]
    networks: {wires: {ipv4_address: 10.61.0.10, ipv6_address: "fd61::10"}}
    ports:
      - {target: 80, published: "8082", host_ip: 127.0.0.1, protocol: tcp, mode: host}
      - "8083-8084:80-81"
  meter:
    image: busybox
    command: ["sh", "-c", "echo meter > /index.html; exec httpd -f -p 80 -h /"]
    scale: 2
    networks: {wires: {aliases: [sensor]}}
    ports: ["8090-8091:80"]
  display:
    image: busybox
    command: ["sh", "-c", "echo display > /index.html; exec httpd -f -p 80 -h /"]
    container_name: screen
networks:
  wires:
    driver: bridge
    enable_ipv6: true
    driver_opts: {com.docker.network.driver.mtu: "1400"}
    ipam:
      driver: default
      config:
        - {subnet: 10.61.0.0/24, gateway: 10.61.0.1, ip_range: 10.61.0.128/25}
        - subnet: fd61::/64
