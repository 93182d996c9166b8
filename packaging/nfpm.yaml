# The deb and the rpm. scripts/package stages the directory "files" and runs nfpm, whose version packaging/nfpm/go.mod pins.
name: libnetwork-dnet
version: ${VERSION}
version_schema: none
arch: ${ARCHITECTURE}
maintainer: ${MAINTAINER}
license: Apache-2.0
section: net
priority: optional
recommends: [nftables]
description: |
  networks for containers: daemon and command line
  Creates networks, endpoints and sandboxes for containers, publishes ports,
  resolves names, and explains why a packet does not arrive. Connects Docker,
  podman, containerd and OCI runtimes such as runc and crun.

deb:
  compression: "@DEB_COMPRESSION@"
rpm:
  compression: "@RPM_COMPRESSION@"
  buildhost: localhost

overrides:
  deb:
    scripts:
      preinstall: packaging/debian/preinst
      postinstall: packaging/postinstall
      preremove: packaging/debian/prerm
      postremove: packaging/debian/postrm
  rpm:
    scripts:
      postinstall: packaging/postinstall
      preremove: packaging/rpm/preun
      postremove: packaging/rpm/postun

contents:
  - {src: files/dnet, dst: /usr/bin/dnet}
  - {src: files/dnet-hook, dst: /usr/bin/dnet-hook}
  - {src: dnet-hook, dst: /usr/bin/libnetwork-setkey, type: symlink}
  # The daemon is not in PATH: dnet finds it here.
  - {dst: /usr/libexec/dnet, type: dir}
  - {src: files/dnetd, dst: /usr/libexec/dnet/dnetd}
  - {src: files/dnet-compose, dst: /usr/libexec/dnet/dnet-compose}
  - {src: files/dnet-relay, dst: /usr/libexec/dnet/dnet-relay}
  - {src: files/dnet-store, dst: /usr/libexec/dnet/dnet-store}
  - {src: files/dnet-wireguard, dst: /usr/libexec/dnet/dnet-wireguard}
  - {src: files/teardown, dst: /usr/libexec/dnet/teardown}
  - {src: files/dnet-netavark, dst: /usr/libexec/netavark/dnet}
  - {src: files/dnet-cni*, dst: /usr/lib/cni/}
  - {src: files/network/10-dnet.conf, dst: /usr/lib/NetworkManager/conf.d/10-libnetwork-dnet.conf}
  - {src: files/man/dnet*, dst: /usr/share/man/man8/}
  - {src: files/completions/dnet, dst: /usr/share/bash-completion/completions/dnet}
  - {src: files/completions/dnet.fish, dst: /usr/share/fish/vendor_completions.d/dnet.fish}
  - {dst: /usr/share/doc/libnetwork-dnet, type: dir}
  - {src: files/examples, dst: /usr/share/doc/libnetwork-dnet/examples, type: tree}
  - {src: files/CHANGELOG.md, dst: /usr/share/doc/libnetwork-dnet/CHANGELOG.md}
  - {src: files/THIRD-PARTY-LICENSES, dst: /usr/share/doc/libnetwork-dnet/THIRD-PARTY-LICENSES}
  - {src: dnet-hook.8.gz, dst: /usr/share/man/man8/libnetwork-setkey.8.gz, type: symlink}

  - {packager: deb, src: files/systemd/*, dst: /lib/systemd/system/}
  - {packager: deb, src: files/network/10-dnet.network, dst: /lib/systemd/network/10-libnetwork-dnet.network}
  - {packager: deb, src: files/completions/_dnet, dst: /usr/share/zsh/vendor-completions/_dnet}
  - {packager: deb, src: debian/changelog.gz, dst: /usr/share/doc/libnetwork-dnet/changelog.gz}
  - {packager: deb, src: debian/copyright, dst: /usr/share/doc/libnetwork-dnet/copyright}
  - {packager: deb, src: debian/lintian-overrides, dst: /usr/share/lintian/overrides/libnetwork-dnet}
  # The names of earlier releases.
  - {packager: deb, src: dnet, dst: /usr/bin/libnetwork-dnet, type: symlink}
  - {packager: deb, src: dnet.service, dst: /lib/systemd/system/libnetwork-dnet.service, type: symlink}
  - {packager: deb, src: dnet.socket, dst: /lib/systemd/system/libnetwork-dnet.socket, type: symlink}
  - {packager: deb, src: dnet-plugin.service, dst: /lib/systemd/system/libnetwork-dnet-plugin.service, type: symlink}
  - {packager: deb, src: files/man/libnetwork-*, dst: /usr/share/man/man8/}

  - {packager: rpm, src: files/systemd/*, dst: /usr/lib/systemd/system/}
  - {packager: rpm, src: files/network/10-dnet.network, dst: /usr/lib/systemd/network/10-libnetwork-dnet.network}
  - {packager: rpm, src: files/completions/_dnet, dst: /usr/share/zsh/site-functions/_dnet}
  - {packager: rpm, src: files/LICENSE, dst: /usr/share/doc/libnetwork-dnet/copyright}
  # rpm has no purge, so users run teardown, which needs dnet beside it.
  - {packager: rpm, src: ../../bin/dnet, dst: /usr/libexec/dnet/dnet, type: symlink}
