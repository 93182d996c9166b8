networks:
  default:
    driver: dnet
    driver_opts: {network: alerts, driver: overlay, one_interface: "true"}
    ipam: {driver: "null"}
