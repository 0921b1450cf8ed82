#!/opt/busybox sh
# The guest's first process. It runs each line that arrives on the second serial port as a command, and responds there
# with the output and a line with the exit status. $D0, $D1, ... are the disks, and the kernel passes $DISKS.
/opt/busybox --install -s /bin
export PATH=/opt:/bin DM_DISABLE_UDEV=1
ln -s bin /sbin
mount -t proc - /proc
mount -t sysfs - /sys
mount -t devtmpfs - /dev
modprobe -qa crc32c_generic nvme virtio_pci virtio_net
ulimit -n 131072

echo '127.0.0.1 localhost' >/etc/hosts
ip link set lo up
ip link set eth0 up
ip address add 10.0.2.15/24 dev eth0

until [ "$(ls /dev | grep -c '^nvme.*n1$')" = "$DISKS" ]; do sleep 0.1; done
for disk in /sys/block/nvme*n1; do
	export "$(tr -d ' ' <$disk/device/serial)=/dev/${disk##*/}"
done

exec 9<>/dev/ttyS1
stty raw -echo <&9
line=true
while :; do
	eval "$line" </dev/null >&9 2>&9
	printf '\nguest status %d\n' $? >&9
	read -r line <&9
done
