# Boots a host, as the first process of new PID, mount and cgroup namespaces. Its arguments are the base root, the host's
# directory and the host's name. systemd-nspawn is that of the base root, so this machine needs none.
base=$1 host=$2 name=$3

mount -t overlay -o "lowerdir=$base,upperdir=$host/upper,workdir=$host/work" overlay "$host/root"
mount --bind -o ro "$base" "$host/outer"
cd "$host/outer"
mount --rbind "$host" mnt
# If the host's directory has a link "shared", the host gets its target as /shared.
shared=""
if [ -e "$host/shared" ]; then
	mount --rbind "$host/shared/" opt
	shared=--bind=/opt:/shared
fi
mount --bind "$host/upper/etc/machine-id" etc/machine-id
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount --rbind /dev dev
mount -t tmpfs tmpfs run
mount -t tmpfs tmpfs tmp
pivot_root . media
umount -l /media

# systemd-nspawn keeps /sys and all sysctls but the network's read-only. The runtimes cannot stack their overlays on ours.
export SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1
exec systemd-nspawn --boot --directory /mnt/root --machine "$name" --register=no --keep-unit --network-bridge=lan \
	--console=read-only --resolv-conf=off --timezone=off --link-journal=no --system-call-filter='@keyring bpf' \
	--capability=all --drop-capability=CAP_SYS_TIME,CAP_SYS_MODULE,CAP_SYS_RESOURCE,CAP_SYS_RAWIO,CAP_SYSLOG,CAP_AUDIT_CONTROL \
	--bind=/mnt/docker:/var/lib/docker --bind=/mnt/containers:/var/lib/containers --bind=/mnt/containerd:/var/lib/containerd $shared
