#!/bin/sh
# Patroni runs this once, on the first primary. The argument is a connection string.
set -eu

psql "$1" -v ON_ERROR_STOP=1 <<'END'
\set password `cat /run/secrets/app_password`
CREATE USER notes PASSWORD :'password';
CREATE DATABASE notes OWNER notes;
\connect notes
SET ROLE notes;
CREATE TABLE notes (id bigserial PRIMARY KEY, text text NOT NULL);
END
