# A published port, a database and an internal network. The file "facts" prints who reaches them.
x-any: &any {image: box, stop_signal: SIGKILL, command: [httpd, -f, -p, "80", -h, /]}
services:
  web: {<<: *any, ports: ["8080:80"]}
  db: {<<: *any}
  vault: {<<: *any, networks: [inner]}
networks:
  default:
    enable_ipv6: true
    driver_opts:
      com.docker.network.bridge.host_binding_ipv4: ${BINDING:-0.0.0.0}
      com.docker.network.bridge.trusted_host_interfaces: ${TRUSTED:-}
  inner: {internal: true}
