#!/bin/sh
# Stands in for each program that dnet cluster add runs, by the name of its link. $HOST is the directory of a fake host.
# Each change and each command line is appended to a file there.
cd "$HOST" || exit 1
name=${0##*/}
line="$name $*"
echo "$line" >>commands
change() { echo "$1" >>../changes; }
show() { while IFS= read -r text; do echo "$1$text"; done; }
address=192.0.2.${HOST##*host}
[ "$name" != dnet ] || [ -e version ] || exit 127
# systemd's socket would keep a client of a crashing daemon waiting for ever.
if [ "$name $1" = "dnet info" ] && [ -e crashes ] && [ ! -e running ] && [ -z "${has_timeout:-}" ]; then change "$address hang"; fi

case $line in
"flock "*) [ ! -e locked ] ;;
"timeout 10 bash -c "*) if [ -e "drops-$6" ]; then exit 124; else echo "connect: Connection refused" && exit 1; fi ;;
"timeout 30 dnet "*) export has_timeout=1 && shift && exec "$@" ;;
"uname -m") echo x86_64 ;;
"id -u root") echo 0 ;;
"id -u "*) echo 1000 ;;
"id -G"*) [ ! -e groups ] || show "" <groups ;;
"ip -o address "*) echo "2: eth0    inet $address/24 scope global eth0" ;;
"ip -o route get "*) echo "$4 dev eth0 src $address uid 0" ;;
"ip -o route show default") echo "default via 192.0.2.254 dev eth0" ;;
"stat -L "*) echo docker-group docker ;;
"stat "*) if [ -e socketgroup ]; then echo socket-group dnet 999; elif [ -e running ]; then echo socket-group root 0; fi ;;
"getent group dnet") [ -e group ] ;;
"groupadd --system dnet") [ ! -e group ] && : >group ;;
"usermod --append --groups dnet,docker -- deploy") [ -e group ] && echo dnet docker >groups && change "$address groups" ;;
"docker version "*) [ ! -e no-docker ] && echo 28.5.2 ;;
"docker info "*) echo iptables ;;

"dpkg-query -W dpkg") ;;
"dpkg-query "*) [ ! -e status ] || show "" <status ;;
"dpkg-deb --field "*) cat "$2" ;;
"dpkg --force-confold --install "*) show "" <"$3" >version && echo install ok installed >status && change "$address install" ;;
"readlink -f "*) if [ -e tarball ]; then echo /usr/local/bin/dnet; else echo /usr/bin/dnet; fi ;;
"systemctl show "*) [ ! -e version ] || echo LoadState=loaded ;;
"systemctl is-enabled "*) [ -e enabled ] ;;
"systemctl is-active "*) [ -e running ] ;;
"systemctl daemon-reload") ;;
"systemctl --quiet enable "*) : >enabled ;;
"systemctl start "*) [ -e version ] && show "" <version >running && change "$address start" ;;
"systemctl restart dnet.service") change "$address restart" && if [ -e crashes ]; then rm -f running; else show "" <version >running; fi ;;
"systemctl reset-failed "* | "systemctl try-restart dnet-plugin.service") ;;

"ufw status") [ -e ufw ] && echo Status: active ;;
"ufw show added") show "" <ufw ;;
"ufw prepend "*) shift && echo "ufw $*" >>ufw && change "$address ufw $*" ;;
"ufw allow "*) echo "$line" >>ufw && change "$address $line" ;;
"firewall-cmd --state") [ -e runtime ] ;;
"firewall-cmd --get-default-zone") echo public ;;
"firewall-cmd --get-active-zones") printf 'docker\n  interfaces: docker0\nwork\n  interfaces: eth1 eth0\n  sources: 10.0.0.0/8\n' ;;
"firewall-cmd --zone=work --list-rich-rules") show "" <runtime ;;
"firewall-cmd --permanent --zone=work --list-rich-rules") show "" <permanent ;;
"firewall-cmd "*--list-rich-rules) ;;
"firewall-cmd --zone work --add-rich-rule "*--permanent) echo "$4" >>permanent && change "$address permanent $4" ;;
"firewall-cmd --zone work --add-rich-rule "*) echo "$4" >>runtime && change "$address runtime $4" ;;

"dnet --version") show "dnet version " <version ;;
"dnet setup docker --dry-run --format setup "*) if [ -e plugin ]; then echo 'setup {}'; else echo 'setup {"restart_daemon":true}'; fi ;;
"dnet setup docker --dry-run --format {{.RestartDocker}}") if [ -e restarts-docker ]; then echo true; else echo false; fi ;;
"dnet setup docker --restart") : >plugin && change "$address setup" ;;
"dnet setup docker --socket-group dnet --restart") [ -e group ] && : >plugin >socketgroup && change "$address setup with a group" ;;
"dnet info --format daemon-version "*) [ -e running ] && show "daemon-version " <running ;;
"dnet info "*) [ -e running ] && echo "id ${HOST##*/}" ;;
"dnet cluster ls "*)
	[ -e member ] || exit 10
	for file in ../*/member; do
		other=${file#../host} && other=${other%/*} && self=false
		[ "192.0.2.$other" != "$address" ] || self=true
		etcd=stopped status=up login=
		[ ! -e "../host$other/running" ] || etcd=running
		[ ! -e "../host$other/no-tunnel" ] || status=down
		[ ! -e var/lib/libnetwork/logins ] || login=$(sed -n "s/^host$other //p" var/lib/libnetwork/logins)
		printf 'host {"id":"host%s","name":"host%s","address":"192.0.2.%s","store":true,' "$other" "$other" "$other"
		printf '"self":%s,"etcd":"%s","status":"%s","login":"%s",' $self $etcd $status "$login"
		printf '"release":"%s"}\n' "$(sed 's/~.*//' "../host$other/version")"
	done
	;;
"dnet cluster init --address $address") [ ! -e member ] && : >member && change "$address init" ;;
"dnet cluster token --revoke") change "$address revoke" ;;
"dnet cluster token --ttl 5m") [ -e member ] && echo "dnet cluster join $address:2386 dnet-1-secret" ;;
"dnet cluster join --address $address 192.0.2.1:2386 -")
	read -r token && [ "$token" = dnet-1-secret ] && [ -e running ] && [ ! -e member ] && : >member && change "$address join"
	;;
"dnet network inspect dnet-cluster-add") [ -e network ] ;;
"dnet network create --driver overlay dnet-cluster-add") [ ! -e network ] && : >network ;;
"dnet network rm dnet-cluster-add") rm network ;;
"dnet cluster top "*) if [ -e network ]; then show "" <../reach; else echo {}; fi ;;
"dnet doctor "*) if [ -e findings ]; then show "" <findings; else echo []; fi ;;
*) echo "unexpected: $line" >>../changes && exit 1 ;;
esac
