name: notes
services:
  proxy:
    image: nginx:1.29
    restart: always
    ports: ["${PORT:-80}:80"]
    volumes:
      - ./nginx.conf:/etc/nginx/conf.d/default.conf
      - ./static:/srv/static:ro
    depends_on: [web, uploads]

  web:
    build: app
    restart: always
    secrets: [db_password]
    healthcheck: &http-check
      test: wget -q -O - http://127.0.0.1:8000/health
      interval: 5s
      start_period: 1m
    depends_on:
      migrate: {condition: service_completed_successfully}

  # A volume is on one host. Only this service has the uploads, so that web can run on several hosts.
  uploads:
    build: app
    command: gunicorn --bind 0.0.0.0:8000 --threads 4 uploads:app
    restart: always
    volumes: ["uploads:/uploads"]
    healthcheck: *http-check

  migrate:
    build: app
    command: python migrate.py
    secrets: [db_password]
    depends_on:
      db: {condition: service_healthy}

  db:
    image: postgres:17
    restart: always
    environment:
      POSTGRES_USER: notes
      POSTGRES_PASSWORD_FILE: /run/secrets/db_password
    secrets: [db_password]
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck:
      test: pg_isready -h 127.0.0.1 -U notes
      interval: 5s
      start_period: 1m

volumes:
  data:
  uploads:

secrets:
  db_password:
    file: secrets/db_password
