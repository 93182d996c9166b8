# A database with all kinds of data, on the first subnet that Docker hands out, and with policies that variables change.
services:
  db:
    image: box
    environment: {VERSION: db}
    entrypoint: ["${SHELL_OF_DB:-sh}"]
    command: [/serve]
    volumes: ["data:/data", "./dir:/dir", "./file:/file"]
  one: {image: box, volumes: [/anonymous]}
  two: {image: box}
volumes:
  data:
networks:
  default:
    ipam: {config: [{subnet: 172.18.0.0/16}]}
    x-dnet:
      policies:
        db: {to: name=db, from: "name=${CLIENT:-one}"}
