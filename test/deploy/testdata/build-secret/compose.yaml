# Only the build reads the secret.
services:
  web:
    build: {context: app, secrets: [token]}
secrets: {token: {file: token}}
