services:
  db:
    image: box
    pull_policy: never
    command: sh -c 'trap exit TERM; httpd -f -p 0.0.0.0:80 -h /data & wait'
    volumes: ["data:/data"]
volumes:
  data:
