# A job that another service waits for and that uses its built image, a job that none waits for, and a profile.
services:
  db:
    image: box
    environment: {VERSION: db}
  migrate:
    image: jobs-app
    pull_policy: never
    command: sh -ec 'sleep 3; wget -qO /out/page db; exit ${CODE:-0}'
    volumes: ["./out:/out"]
    depends_on: [db]
  app:
    image: jobs-app
    pull_policy: never
    build: app
    depends_on:
      migrate: {condition: service_completed_successfully}
  seed:
    image: box
    command: "true"
  tool:
    image: box
    profiles: [tools]
    depends_on: [db]
