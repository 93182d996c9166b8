networks:
  default:
    driver: dnet
    driver_opts: {network: cache, driver: overlay}
    ipam: {driver: "null"}
