networks:
  front:
    driver: dnet
    driver_opts: {network: front, driver: overlay}
    ipam: {driver: "null"}
  back:
    internal: true
    driver: dnet
    driver_opts: {network: back, driver: overlay}
    ipam: {driver: "null"}
