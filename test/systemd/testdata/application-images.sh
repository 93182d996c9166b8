#!/bin/sh
# Stands in for a registry on a test host. It creates the named images of the examples from Debian's programs, with those
# settings of the official images that the examples rely on.
set -eu

# import_image NAME:TAG OPTION... imports the directory /images/NAME.
import_image() {
	tag=$1
	shift
	tar -c -C "/images/${tag%:*}" . | docker import "$@" - "$tag"
}

create_nginx() {
	cp /etc/nginx/mime.types /images/nginx/etc/nginx
	echo 'events {} http { access_log off; include mime.types; include conf.d/*.conf; }' >/images/nginx/etc/nginx/nginx.conf
	import_image nginx:1.29 -c 'CMD ["nginx", "-g", "daemon off;"]' -c 'STOPSIGNAL SIGQUIT' -c 'EXPOSE 80'
}

# The image already has the example's requirements, so pip only checks their versions.
create_python() {
	import_image python:3.13-alpine -c 'ENV PATH=/usr/bin:/bin PIP_NO_INDEX=1'
}

create_postgres() {
	data=/var/lib/postgresql/data
	install -d -o postgres -g postgres -m 700 "/images/postgres$data" /images/postgres/var/run/postgresql
	cat >/images/postgres/start <<'END'
as_postgres='/usr/bin/setpriv --reuid postgres --regid postgres --clear-groups'
if [ ! -e "$PGDATA/PG_VERSION" ]; then
	$as_postgres initdb --encoding UTF8 --username "$POSTGRES_USER" --pwfile "$POSTGRES_PASSWORD_FILE"
	echo "CREATE DATABASE $POSTGRES_USER" | $as_postgres postgres --single postgres
	echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
fi
exec $as_postgres postgres -c 'listen_addresses=*' -c jit=off
END
	import_image postgres:17 -c 'CMD ["sh", "-e", "/start"]' -c 'STOPSIGNAL SIGINT' -c 'EXPOSE 5432' -c "VOLUME $data" \
		-c "ENV PATH=/usr/lib/postgresql/17/bin:/bin PGDATA=$data"
}

# add_apt DIRECTORY stands in for Debian's mirror. The image already has the programs, so its apt-get only checks that the
# packages are among those of this host, from which the programs come.
add_apt() {
	dpkg-query --show --showformat '${Package}\n' >"$1/packages"
	cat >"$1/bin/apt-get" <<'END'
#!/bin/sh -e
for word; do
	case $word in update | install | -*) ;; *) grep -qx "$word" /packages ;; esac
done
END
	chmod 755 "$1/bin/apt-get"
}

create_debian() {
	add_apt /images/etcd
	tar -c -C /images/etcd . | docker import -c 'ENV PATH=/bin' - debian:13-slim
}

# The two versions differ only in the file /version.
create_patroni() {
	data=/var/lib/postgresql/data
	add_apt /images/patroni
	install -d -o postgres -g postgres -m 1777 "/images/patroni$data" /images/patroni/var/run/postgresql
	tar -c -C /images/patroni . | docker import -c 'STOPSIGNAL SIGINT' -c 'EXPOSE 5432' -c "VOLUME $data" \
		-c "ENV PATH=/usr/lib/postgresql/17/bin:/usr/bin:/bin PGDATA=$data" - postgres:17.6
	printf 'FROM postgres:17.6\nRUN echo 17.7 >/version\n' | docker build --quiet --tag postgres:17.7 -
}

create_redis() {
	install -d -o redis -g redis /images/redis/data
	import_image redis:8 -c 'ENV PATH=/bin' -c 'EXPOSE 6379' -c 'VOLUME /data' -c 'WORKDIR /data'
}

create_haproxy() {
	import_image haproxy:3.0 -c 'ENV PATH=/bin' -c 'USER haproxy' -c 'STOPSIGNAL SIGUSR1' \
		-c 'CMD ["haproxy", "-W", "-db", "-f", "/usr/local/etc/haproxy/haproxy.cfg"]'
}

for name; do
	case $name in
	nginx) create_nginx ;;
	python) create_python ;;
	postgres) create_postgres ;;
	debian) create_debian ;;
	patroni) create_patroni ;;
	redis) create_redis ;;
	haproxy) create_haproxy ;;
	*) echo "unknown image '$name'" >&2; exit 2 ;;
	esac
done
