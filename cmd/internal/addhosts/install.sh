# Installs the package on the standard input. The caller sets $format, its $checksum, and the $release that it must be.
# shellcheck shell=sh disable=SC2154
work=$(mktemp -d /var/tmp/dnet-package.XXXXXX)
trap 'rm -rf "$work"' EXIT
file=$work/dnet.$format
cat >"$file"
exec </dev/null
[ "$(sha256sum <"$file")" = "$checksum  -" ] || { echo "the package has not arrived whole" >&2; exit 1; }

case $format in
deb) version=$(dpkg-deb --field "$file" Version) ;;
rpm) version=$(rpm -qp --queryformat '%{VERSION}' "$file") ;;
tar)
	mkdir "$work/files"
	tar -xf "$file" -C "$work/files" --strip-components=1
	version=$(cat "$work/files/VERSION" 2>/dev/null) || version="of an earlier release"
	;;
esac
[ "${version%%\~*}" = "$release" ] || { echo "the package is dnet $version, not $release" >&2; exit 1; }

install_it() {
	case $format in
	deb) dpkg --force-confold --install "$file" ;;
	rpm) rpm --upgrade --replacepkgs "$file" ;;
	tar) sh "$work/files/install" ;;
	esac
}
# The output goes to a file, so that a lost connection does not interrupt the package manager. On a new server,
# unattended upgrades often hold the lock of dpkg or rpm for a while, and neither waits for it here.
tries=0
until LC_ALL=C install_it >"$work/log" 2>&1; do
	tries=$((tries + 1))
	if [ $tries -ge 100 ] || ! grep -Eq "locked by|can't create transaction lock.*temporarily unavailable" "$work/log"; then
		cat "$work/log" >&2
		exit 1
	fi
	sleep 3
done
