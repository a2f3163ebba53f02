# A GFS2 file system that every node mounts. It needs corosync and fencing. See docs/howto/gfs2.md.
options:
  no-quorum-policy: freeze

resources:
  dlm:
    agent: ocf:pacemaker:controld
    clone: {interleave: true}
    monitor: {interval: 30s, timeout: 60s, on-fail: fence}
  shared:
    agent: Filesystem
    params: {device: /dev/disk/by-label/shop:shared, directory: /srv/shared, fstype: gfs2, options: noatime}
    clone: {interleave: true}
    monitor: {interval: 30s, timeout: 60s, on-fail: fence}

constraints:
  - order: {first: dlm, then: shared}
  - colocation: {resource: shared, with: dlm}
