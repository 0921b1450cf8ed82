#!/usr/bin/env bash
# build.sh PACKAGE unpacks one of Debian's kernels into the current directory, without installing it. It leaves the
# kernel in vmlinuz, and an initial RAM file system with its modules, busybox and the file system tools in initrd.
set -euo pipefail
apt-get -qq download "$1"
dpkg -x ./*.deb kernel
[[ -e kernel/lib ]] || ln -s usr/lib kernel/lib
release=$(ls kernel/lib/modules)
depmod -b kernel "$release"
mv kernel/boot/vmlinuz-* vmlinuz

mkdir -p root/{bin,opt,dev,etc,proc,sys,tmp,run,mnt} "root/lib/modules/$release"
for module in nvme virtio_pci virtio_net crc32c_generic ext4 xfs btrfs dm-log-writes; do
	modprobe -d kernel -S "$release" --show-depends $module
done | awk '$1 == "insmod" { print $2 }' | sort -u | xargs cp -t "root/lib/modules/$release"
find root/lib/modules -name '*.xz' -exec unxz {} +
depmod -b root "$release"

for name in busybox mkfs.ext4 mkfs.xfs mkfs.btrfs dmsetup; do
	program=$(command -v $name)
	cp "$program" root/opt
	{ ldd "$program" | grep -o '/[^ ]*' || true; } | xargs -r cp --parents -t root # busybox may be static
done
(cd root && find . | busybox cpio -o -H newc) >initrd
rm -r ./*.deb kernel root
