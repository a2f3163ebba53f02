# An NFS server on a disk that all nodes can reach. See docs/howto/nfs.md.
resources:
  nfs:
    meta: {resource-stickiness: 100, migration-threshold: 3, failure-timeout: 10min}
    group:
      - nfs-disk:
          agent: Filesystem
          params: {device: /dev/disk/by-id/DISK, directory: /srv/nfs, fstype: ext4}
          monitor: {interval: 20s, timeout: 40s, tolerate-timeouts: 2, params: {OCF_CHECK_LEVEL: 20}}
      - nfs-clients: {agent: "systemd:nfsdcld"}
      - nfs-server:
          agent: "systemd:nfs-server"
          monitor: 10s
          check: {tcp: "127.0.0.1:2049"}
          preflight: {same: [/etc/exports, /etc/nfs.conf.d, /etc/systemd/system/nfs-server.service.d]}
      - nfs-address:
          agent: IPaddr2
          params: {ip: 192.0.2.140, cidr_netmask: 24}
