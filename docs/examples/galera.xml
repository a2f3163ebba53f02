<!-- A Galera cluster of three MariaDB servers, all of which take writes, and an address on one of them: docs/howto/databases.md.
     Load it into a running cluster:  cibadmin -M -c -x galera.xml -->
<configuration>
  <resources>
    <clone id="galera-clone">
      <meta_attributes id="galera-clone-meta">
        <nvpair id="galera-clone-promotable" name="promotable" value="true"/>
        <nvpair id="galera-clone-promoted-max" name="promoted-max" value="3"/>
        <nvpair id="galera-clone-interleave" name="interleave" value="true"/>
      </meta_attributes>
      <primitive id="galera" class="ocf" provider="heartbeat" type="galera">
        <instance_attributes id="galera-parameters">
          <nvpair id="galera-wsrep-cluster-address" name="wsrep_cluster_address" value="gcomm://n1,n2,n3"/>
          <nvpair id="galera-binary" name="binary" value="/usr/sbin/mariadbd"/>
          <nvpair id="galera-pid" name="pid" value="/run/mysqld/mysqld.pid"/>
        </instance_attributes>
        <operations>
          <op id="galera-start" name="start" interval="0" timeout="120s"/>
          <op id="galera-stop" name="stop" interval="0" timeout="120s"/>
          <op id="galera-promote" name="promote" interval="0" timeout="300s"/>
          <op id="galera-demote" name="demote" interval="0" timeout="120s"/>
          <op id="galera-monitor-promoted" name="monitor" role="Promoted" interval="2s" timeout="30s"/>
          <op id="galera-monitor-unpromoted" name="monitor" role="Unpromoted" interval="3s" timeout="30s"/>
        </operations>
      </primitive>
    </clone>
    <primitive id="galera-address" class="ocf" provider="heartbeat" type="IPaddr2">
      <meta_attributes id="galera-address-meta">
        <nvpair id="galera-address-stickiness" name="resource-stickiness" value="1"/>
      </meta_attributes>
      <instance_attributes id="galera-address-parameters">
        <nvpair id="galera-address-ip" name="ip" value="10.77.0.103"/>
        <nvpair id="galera-address-netmask" name="cidr_netmask" value="24"/>
      </instance_attributes>
      <operations>
        <op id="galera-address-monitor" name="monitor" interval="10s" timeout="20s"/>
      </operations>
    </primitive>
  </resources>
  <constraints>
    <rsc_colocation id="galera-address-with-promoted" rsc="galera-address" with-rsc="galera-clone"
                    with-rsc-role="Promoted" score="INFINITY"/>
  </constraints>
</configuration>
