networks:
  default:
    driver: dnet
    driver_opts: {network: queue, driver: overlay}
    ipam: {driver: "null"}
