networks:
  default:
    driver: dnet
    driver_opts: {network: office, driver: overlay, multicast: "true"}
    ipam: {driver: "null"}
  lab: {}
