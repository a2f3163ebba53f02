<!-- Three virtual machines that migrate live between nodes: docs/howto/virtual-machines.md.
     Load it into a running cluster:  cibadmin -M -c -x virtual-machines.xml -->
<configuration>
  <crm_config>
    <cluster_property_set id="cluster-options">
      <nvpair id="placement" name="placement-strategy" value="balanced"/>
    </cluster_property_set>
  </crm_config>
  <rsc_defaults>
    <meta_attributes id="resource-defaults">
      <nvpair id="default-stickiness" name="resource-stickiness" value="100"/>
    </meta_attributes>
  </rsc_defaults>
  <resources>
    <primitive id="web" class="ocf" provider="heartbeat" type="VirtualDomain">
      <meta_attributes id="web-meta">
        <nvpair id="web-allow-migrate" name="allow-migrate" value="true"/>
      </meta_attributes>
      <instance_attributes id="web-parameters">
        <nvpair id="web-config" name="config" value="/etc/libvirt/machines/web.xml"/>
        <nvpair id="web-hypervisor" name="hypervisor" value="qemu:///system"/>
        <nvpair id="web-migration-transport" name="migration_transport" value="tcp"/>
      </instance_attributes>
      <operations>
        <op id="web-start" name="start" interval="0" timeout="90s"/>
        <op id="web-stop" name="stop" interval="0" timeout="90s"/>
        <op id="web-migrate-to" name="migrate_to" interval="0" timeout="120s"/>
        <op id="web-migrate-from" name="migrate_from" interval="0" timeout="60s"/>
        <op id="web-monitor" name="monitor" interval="10s" timeout="30s">
          <instance_attributes id="web-monitor-parameters">
            <nvpair id="web-monitor-pidfile" name="pidfile" value="/run/libvirt/qemu/web.pid"/>
          </instance_attributes>
        </op>
      </operations>
    </primitive>
    <primitive id="mail" class="ocf" provider="heartbeat" type="VirtualDomain">
      <meta_attributes id="mail-meta">
        <nvpair id="mail-allow-migrate" name="allow-migrate" value="true"/>
      </meta_attributes>
      <instance_attributes id="mail-parameters">
        <nvpair id="mail-config" name="config" value="/etc/libvirt/machines/mail.xml"/>
        <nvpair id="mail-hypervisor" name="hypervisor" value="qemu:///system"/>
        <nvpair id="mail-migration-transport" name="migration_transport" value="tcp"/>
      </instance_attributes>
      <operations>
        <op id="mail-start" name="start" interval="0" timeout="90s"/>
        <op id="mail-stop" name="stop" interval="0" timeout="90s"/>
        <op id="mail-migrate-to" name="migrate_to" interval="0" timeout="120s"/>
        <op id="mail-migrate-from" name="migrate_from" interval="0" timeout="60s"/>
        <op id="mail-monitor" name="monitor" interval="10s" timeout="30s">
          <instance_attributes id="mail-monitor-parameters">
            <nvpair id="mail-monitor-pidfile" name="pidfile" value="/run/libvirt/qemu/mail.pid"/>
          </instance_attributes>
        </op>
      </operations>
    </primitive>
    <primitive id="files" class="ocf" provider="heartbeat" type="VirtualDomain">
      <meta_attributes id="files-meta">
        <nvpair id="files-allow-migrate" name="allow-migrate" value="true"/>
      </meta_attributes>
      <instance_attributes id="files-parameters">
        <nvpair id="files-config" name="config" value="/etc/libvirt/machines/files.xml"/>
        <nvpair id="files-hypervisor" name="hypervisor" value="qemu:///system"/>
        <nvpair id="files-migration-transport" name="migration_transport" value="tcp"/>
      </instance_attributes>
      <operations>
        <op id="files-start" name="start" interval="0" timeout="90s"/>
        <op id="files-stop" name="stop" interval="0" timeout="90s"/>
        <op id="files-migrate-to" name="migrate_to" interval="0" timeout="120s"/>
        <op id="files-migrate-from" name="migrate_from" interval="0" timeout="60s"/>
        <op id="files-monitor" name="monitor" interval="10s" timeout="30s">
          <instance_attributes id="files-monitor-parameters">
            <nvpair id="files-monitor-pidfile" name="pidfile" value="/run/libvirt/qemu/files.pid"/>
          </instance_attributes>
        </op>
      </operations>
    </primitive>
  </resources>
</configuration>
