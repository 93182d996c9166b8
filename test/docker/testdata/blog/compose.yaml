# Pages behind a proxy, and a database that has no way out.
x-server: &server
  image: busybox
  stop_grace_period: 0s

services:
  proxy:
    <<: *server
    command: ["sh", "-c", "echo proxy > /index.html; exec httpd -f -p 80 -h /"]
    ports: ["${BLOG_PORT:-8080}:80"]
    networks: [front, pages]
  pages:
    <<: *server
    command: ["sh", "-c", "echo pages > /index.html; exec httpd -f -p 80 -h /"]
    networks:
      pages: {aliases: [blog.example]}
      data:
  database:
    <<: *server
    command: ["sh", "-c", "echo database > /index.html; exec httpd -f -p 80 -h /"]
    ports: ["8081:80"]
    networks:
      data: {aliases: [db]}
networks:
  front:
  pages:
  data: {internal: true}
  unused:
