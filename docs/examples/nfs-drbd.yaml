# An NFS server on two nodes, whose disks DRBD mirrors. See docs/howto/drbd.md.
resources:
  nfs-mirror:
    agent: ocf:linbit:drbd
    params: {drbd_resource: nfs, adjust_master_score: 0 0 1000 10000}
    promotable: {clone-max: 2, notify: true}
  nfs:
    meta: {resource-stickiness: 100, migration-threshold: 3, failure-timeout: 10min}
    group:
      - nfs-disk:
          agent: Filesystem
          params: {device: /dev/drbd0, directory: /srv/nfs, fstype: ext4}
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

constraints:
  - colocation: {resource: nfs, with: nfs-mirror, with-role: Promoted}
  - order: {first: nfs-mirror, first-action: promote, then: nfs}
