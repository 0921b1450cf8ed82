#!/usr/bin/env bash
# Runs Debian 13 with systemd, Docker, Compose and containerd in namespaces. See the package's documentation.
#   container.sh build TEMPLATE        make the root file system in TEMPLATE/root
#   container.sh start DIR TEMPLATE    copy it to DIR/root and boot it; every user must be able to enter DIR
#   container.sh run DIR COMMAND...
#   container.sh stop DIR              kill every process of the container
set -euo pipefail
action=$1 dir=$(realpath -m "$2")
shift 2
first_id=1000000 # the host's user and group ID of the container's root
root=$dir/root
cgroup=$(findmnt -nft cgroup2 -o TARGET)/highwater-test-$(cksum <<<"$dir" | cut -d' ' -f1)

build() {
	unshare -m mmdebstrap --variant=apt --dpkgopt=force-unsafe-io \
		--include=systemd-sysv,dbus,iproute2,iptables,busybox-static \
		--include=docker.io,docker-cli,docker-compose,containernetworking-plugins trixie "$root"
	echo container >"$root/etc/hostname"
	echo '127.0.0.1 localhost container' >"$root/etc/hosts"
	echo 'nameserver 127.0.0.1' >"$root/etc/resolv.conf"
	for unit in sys-kernel-{debug,tracing}.mount systemd-modules-load.service; do
		ln -sf /dev/null "$root/etc/systemd/system/$unit"
	done
	# Docker starts when its socket is first used.
	rm -f "$root"/etc/systemd/system/*.wants/{apt,docker.service,containerd,getty}*
	find "$root" -printf '%U:%G\n' | sort -u | while IFS=: read -r user group; do
		chown -hR --from="$user:$group" "$((user + first_id)):$((group + first_id))" "$root"
	done
}

start() {
	cp -a --reflink=auto "$1/root" "$root"
	mkdir -p "$cgroup/exec"
	chown -R $first_id:$first_id "$cgroup"
	cat >"$dir/init" <<-'END'
		mount --rbind "$1" "$1"
		cd "$1"
		mount -t proc proc proc
		mount -t sysfs -o ro sysfs sys
		mount -t cgroup2 cgroup2 sys/fs/cgroup
		mount -t tmpfs -o mode=755 tmpfs dev
		for device in null zero full random urandom tty; do
			touch dev/$device
			mount --bind /dev/$device dev/$device
		done
		mount -m -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
		ln -s pts/ptmx dev/ptmx
		pivot_root . mnt
		umount -l /mnt
		mount --make-rshared /
		exec env -i container=other /sbin/init
	END
	chmod a+r "$dir/init"
	# One process holds the user namespace while its ID maps are written.
	(
		echo $BASHPID >"$cgroup/cgroup.procs"
		exec unshare -U sleep 600
	) &>/dev/null </dev/null &
	local holder=$!
	for _ in {1..100}; do
		[[ /proc/$holder/ns/user -ef /proc/self/ns/user ]] || break
		sleep 0.1
	done
	for map in uid_map gid_map; do echo "0 $first_id 65536" >/proc/$holder/$map; done
	(
		echo $BASHPID >"$cgroup/cgroup.procs"
		exec setsid nsenter -U -t $holder unshare -mpnuiC --fork --kill-child sh -e "$dir/init" "$root"
	) &>"$dir/console" </dev/null &
	for _ in {1..200}; do
		pgrep -P $! -x systemd >"$dir/pid" && run test -S /run/dbus/system_bus_socket && break
		sleep 0.5
	done
	kill $holder
	[[ -s $dir/pid ]] || { cat "$dir/console"; exit 1; }
	run systemctl is-system-running --wait || run systemctl --failed
}

run() (
	mkdir -p "$cgroup/exec"
	echo $BASHPID >"$cgroup/exec/cgroup.procs"
	exec nsenter -a -t "$(cat "$dir/pid")" env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin "$@"
)

stop() {
	[[ -d $cgroup ]] || return 0
	echo 1 >"$cgroup/cgroup.kill"
	for _ in {1..600}; do
		grep -q 'populated 1' "$cgroup/cgroup.events" || break
		sleep 0.1
	done
	rm -f "$dir/pid"
	find "$cgroup" -depth -type d -exec rmdir {} +
}

case $action in
build | start | run | stop) "$action" "$@" ;;
*) exit 2 ;;
esac
