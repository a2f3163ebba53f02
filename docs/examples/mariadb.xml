<!-- A replicated MariaDB on three nodes, and an address that follows the one that takes writes: docs/howto/databases.md.
     Load it into a running cluster:  cibadmin -M -c -x mariadb.xml -->
<configuration>
  <resources>
    <clone id="mariadb-clone">
      <meta_attributes id="mariadb-clone-meta">
        <nvpair id="mariadb-clone-promotable" name="promotable" value="true"/>
        <nvpair id="mariadb-clone-notify" name="notify" value="true"/>
      </meta_attributes>
      <primitive id="mariadb" class="ocf" provider="heartbeat" type="mariadb">
        <instance_attributes id="mariadb-parameters">
          <nvpair id="mariadb-node-list" name="node_list" value="n1 n2 n3"/>
          <nvpair id="mariadb-binary" name="binary" value="/usr/sbin/mariadbd"/>
          <nvpair id="mariadb-pid" name="pid" value="/run/mysqld/mysqld.pid"/>
          <nvpair id="mariadb-replication-user" name="replication_user" value="replication"/>
          <nvpair id="mariadb-replication-passwd" name="replication_passwd" value="secret"/>
        </instance_attributes>
        <operations>
          <op id="mariadb-start" name="start" interval="0" timeout="120s"/>
          <op id="mariadb-stop" name="stop" interval="0" timeout="120s"/>
          <op id="mariadb-promote" name="promote" interval="0" timeout="60s"/>
          <op id="mariadb-demote" name="demote" interval="0" timeout="60s"/>
          <op id="mariadb-notify" name="notify" interval="0" timeout="60s"/>
          <op id="mariadb-monitor-promoted" name="monitor" role="Promoted" interval="2s" timeout="30s"/>
          <op id="mariadb-monitor-unpromoted" name="monitor" role="Unpromoted" interval="3s" timeout="30s"/>
        </operations>
      </primitive>
    </clone>
    <primitive id="mariadb-address" class="ocf" provider="heartbeat" type="IPaddr2">
      <instance_attributes id="mariadb-address-parameters">
        <nvpair id="mariadb-address-ip" name="ip" value="10.77.0.101"/>
        <nvpair id="mariadb-address-netmask" name="cidr_netmask" value="24"/>
      </instance_attributes>
      <operations>
        <op id="mariadb-address-monitor" name="monitor" interval="10s" timeout="20s"/>
      </operations>
    </primitive>
  </resources>
  <constraints>
    <rsc_colocation id="mariadb-address-with-promoted" rsc="mariadb-address" with-rsc="mariadb-clone"
                    with-rsc-role="Promoted" score="INFINITY"/>
    <rsc_order id="mariadb-promote-then-address" first="mariadb-clone" first-action="promote" then="mariadb-address"
               then-action="start"/>
  </constraints>
</configuration>
