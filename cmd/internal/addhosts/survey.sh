# Prints a host's state as lines of a key and its value, and changes nothing. $1 is the login's name and $2 its
# $SSH_CONNECTION. The caller sets $user, to ask about another user, and $inviter, the address of the host that adds this one.
# shellcheck shell=sh disable=SC2154
has() { command -v "$1" >/dev/null; }
each() { sed "s|^|$1 |"; }
exec </dev/null

user=${user:-$1}
echo "user $user"
uid=$(id -u "$user")
echo "uid $uid"
echo "groups $(id -Gn "$user") $(id -G "$user")"
echo "machine $(uname -m)"
[ ! -d /run/systemd/system ] || echo systemd
sed -n "s/[\"']//g; s/^ID=/distribution /p; s/^ID_LIKE=/relatives /p" /etc/os-release 2>/dev/null || true

has ip || { echo "it lacks the program ip; install iproute2" >&2; exit 1; }
echo "client ${2%% *}"
echo "ssh-port ${2##* }"
ip -o address show scope global | while read -r _ link _ address _; do echo "address ${address%/*} $link"; done
[ -z "${inviter:-$2}" ] || ip -o route get "${inviter:-${2%% *}}" 2>/dev/null | sed -n 's/.* src \([^ ]*\).*/source \1/p'
ip -o route show default | sed -n 's/.* dev \([^ ]*\).*/uplink \1/p'

if dpkg-query -W dpkg >/dev/null 2>&1; then
	echo format deb
	case $(dpkg-query -W -f '${Status}' libnetwork-dnet 2>/dev/null) in
	"" | *" installed" | *not-installed | *config-files) ;;
	*) echo unfinished ;;
	esac
elif rpm -q rpm >/dev/null 2>&1; then
	echo format rpm
fi
[ "$(systemctl show --property LoadState dnet.service 2>/dev/null)" != LoadState=loaded ] || echo unit
! systemctl is-enabled --quiet dnet.service 2>/dev/null || echo enabled
[ ! -e /var/lib/libnetwork/cluster/host.json ] || echo credentials
[ ! -e /var/lib/libnetwork/was-worker ] || echo was-worker

if version=$(docker version --format '{{.Server.Version}}' 2>/dev/null); then
	echo "docker $version"
	docker info --format '{{.FirewallBackend.Driver}}' 2>/dev/null | each docker-firewall
	stat -L -c 'docker-group %G' /var/run/docker.sock 2>/dev/null || true
	grep -ls '/snap\.docker' /proc/[0-9]*/cmdline | while read -r file; do
		process=${file%/cmdline}
		if [ "$(cat "$process/comm")" = dockerd ] && [ "$(readlink "$process/ns/net")" = "$(readlink /proc/self/ns/net)" ]; then echo docker-snap; fi
	done 2>/dev/null
fi

sed -n "s/^[[:space:]]*socketgroup[[:space:]]*=[[:space:]]*[\"']\([^\"']\{1,\}\).*/configured-group \1/Ip" /etc/default/libnetwork.toml 2>/dev/null || true
stat -c 'socket-group %G %g' /run/libnetwork/dnet.sock 2>/dev/null || true
# Debian 12's docker.io has another program of this name.
version=$(dnet --version 2>/dev/null | sed -n 's/^dnet version //p')
if [ -n "$version" ]; then
	echo "version $version"
	case $(readlink -f "$(command -v dnet)") in /usr/local/*) echo in-usr-local ;; esac
	dnet setup docker --dry-run --format 'setup {{json .}}' 2>/dev/null ||
		dnet setup docker --dry-run --format json 2>&1 | each setup-error
	# systemd's socket keeps a client waiting for as long as it restarts a daemon that crashes.
	if timeout 30 dnet info --format 'id {{.ControllerID}}' 2>/dev/null; then
		dnet info --format 'daemon-version {{.Version}}'
		status=0
		dnet cluster ls --format 'host {{json .}}' 2>/dev/null || status=$?
		# 10 is the exit code outside a cluster.
		[ $status = 0 ] || [ $status = 10 ] || { dnet cluster ls >/dev/null; exit 1; }
	fi
fi

if ufw status 2>/dev/null | grep -q '^Status: active'; then
	echo firewall ufw
	ufw show added | each rule
elif firewall-cmd --state >/dev/null 2>&1; then
	echo firewall firewalld
	default=$(firewall-cmd --get-default-zone)
	echo "default-zone $default"
	active=$(firewall-cmd --get-active-zones)
	echo "$active" | while read -r word rest; do
		if [ "$word" = interfaces: ]; then echo "zone $zone $rest"; elif [ "$word" != sources: ]; then zone=$word; fi
	done
	for zone in $({ echo "$default"; echo "$active" | sed -n 's/^\([^ ]\{1,\}\).*/\1/p'; } | sort -u); do
		firewall-cmd --zone="$zone" --list-rich-rules | each "rule runtime $zone"
		firewall-cmd --permanent --zone="$zone" --list-rich-rules 2>/dev/null | each "rule permanent $zone"
	done
elif {
	for program in iptables ip6tables; do $program -S INPUT || true; done
	nft --terse list ruleset | sed -n '/^table [^ ]* libnetwork/,/^}/d; /hook input/,/^.}/p'
} 2>/dev/null | grep -Eiqw 'drop|reject'; then
	echo input-rules
fi
echo end
