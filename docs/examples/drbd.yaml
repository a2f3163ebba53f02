# An FTP server on two nodes, whose file system DRBD mirrors between their disks. See docs/howto/drbd.md.
resources:
  mirror:
    agent: ocf:linbit:drbd
    params: {drbd_resource: files, adjust_master_score: 0 0 1000 10000}
    promotable: {clone-max: 2, notify: true}
    operations:
      start: {timeout: 240s}
      stop: {timeout: 100s}
      promote: {timeout: 120s}
      demote: {timeout: 90s}
      notify: {timeout: 90s}
      monitor:
        - {role: Promoted, interval: 10s, timeout: 20s}
        - {role: Unpromoted, interval: 20s, timeout: 20s}
  files:
    meta: {resource-stickiness: 100}
    group:
      - disk: {agent: Filesystem, params: {device: /dev/drbd0, directory: /srv/files, fstype: ext4}}
      - files-address: {agent: IPaddr2, params: {ip: 192.0.2.130, cidr_netmask: 24}}
      - ftp: {agent: "service:vsftpd", monitor: 10s}

constraints:
  - colocation: {resource: files, with: mirror, with-role: Promoted}
  - order: {first: mirror, first-action: promote, then: files}
