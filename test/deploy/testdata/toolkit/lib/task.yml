services:
  count:
    image: box
    command: wc -l /data/rows
    volumes: ["data:/data"]
volumes:
  data:
