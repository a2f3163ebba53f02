# Three virtual machines that migrate live between nodes. See docs/howto/virtual-machines.md.
options:
  placement-strategy: balanced
defaults:
  resource: {resource-stickiness: 100}

resources:
  web:
    agent: VirtualDomain
    meta: {allow-migrate: true}
    params: {config: /etc/libvirt/machines/web.xml, hypervisor: "qemu:///system", migration_transport: ssh}
    operations:
      start: {timeout: 90s}
      stop: {timeout: 90s}
      migrate_to: {timeout: 120s}
      migrate_from: {timeout: 60s}
      monitor: {interval: 10s, timeout: 30s, params: {pidfile: /run/libvirt/qemu/web.pid}}
  mail:
    agent: VirtualDomain
    meta: {allow-migrate: true}
    params: {config: /etc/libvirt/machines/mail.xml, hypervisor: "qemu:///system", migration_transport: ssh}
    operations:
      start: {timeout: 90s}
      stop: {timeout: 90s}
      migrate_to: {timeout: 120s}
      migrate_from: {timeout: 60s}
      monitor: {interval: 10s, timeout: 30s, params: {pidfile: /run/libvirt/qemu/mail.pid}}
  files:
    agent: VirtualDomain
    meta: {allow-migrate: true}
    params: {config: /etc/libvirt/machines/files.xml, hypervisor: "qemu:///system", migration_transport: ssh}
    operations:
      start: {timeout: 90s}
      stop: {timeout: 90s}
      migrate_to: {timeout: 120s}
      migrate_from: {timeout: 60s}
      monitor: {interval: 10s, timeout: 30s, params: {pidfile: /run/libvirt/qemu/files.pid}}
