# A published port, a database, an internal network and a router. The file "facts" prints who reaches them.
x-any: &any {image: box, stop_signal: SIGKILL, command: [httpd, -f, -p, "80", -h, /]}
services:
  web: {<<: *any, ports: ["8080:80"]}
  db: {<<: *any}
  vault: {<<: *any, networks: [inner]}
  router: {<<: *any, profiles: [router], cap_add: [NET_ADMIN], sysctls: {net.ipv4.ip_forward: 1}}
networks:
  default:
    enable_ipv6: true
    driver_opts:
      com.docker.network.bridge.host_binding_ipv4: ${BINDING:-0.0.0.0}
      com.docker.network.bridge.trusted_host_interfaces: ${TRUSTED:-}
  inner: {internal: true}
