#!/bin/sh
# Debian's packages start and enable their services through the four programs of this directory's names. scripts/install-deps
# puts it first in dpkg's PATH, so a service is installed as if the administrator had disabled it, and an upgrade leaves it so.
# Unlike a policy-rc.d, this leaves nothing to restore if the installation is interrupted.
set -eu

case ${0##*/} in
deb-systemd-helper) real=/usr/bin/deb-systemd-helper verb=enable instead=update-state ;;
update-rc.d) real=/usr/sbin/update-rc.d verb=defaults instead=defaults-disabled ;;
*) exit 0 ;;
esac
for argument; do
	shift
	[ "$argument" != "$verb" ] || argument=$instead
	set -- "$@" "$argument"
done
exec "$real" "$@"
