# Production and staging.
services:
  # Writes a tar archive of the database and the uploads to standard output. The profile keeps "up" from starting it.
  backup:
    image: postgres:17
    profiles: [tasks]
    working_dir: /backup
    # tar reads a copy of the uploads, because it fails if a directory changes meanwhile.
    command:
      - sh
      - -ec
      - |
        PGPASSWORD=$$(cat /run/secrets/db_password) pg_dump -h db -U notes -Fc -f notes.dump
        cp -R /uploads .
        tar -c notes.dump uploads
    secrets: [db_password]
    volumes: ["uploads:/uploads:ro"]

secrets:
  db_password: !override
    environment: DB_PASSWORD
