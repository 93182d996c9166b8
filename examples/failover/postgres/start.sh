#!/bin/sh
# Starts Patroni under this replica's lasting name. Patroni starts PostgreSQL.
set -eu

name=$(hostname)
password=$(cat /run/secrets/admin_password)

export PATRONI_NAME="$name"
export PATRONI_RESTAPI_CONNECT_ADDRESS="$name:8008"
export PATRONI_POSTGRESQL_CONNECT_ADDRESS="$name:5432"
export PATRONI_SUPERUSER_PASSWORD="$password"
export PATRONI_REPLICATION_PASSWORD="$password"
exec patroni /patroni/patroni.yml
