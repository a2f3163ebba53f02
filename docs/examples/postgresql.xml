<!-- A replicated PostgreSQL 15 on three nodes by ocf:heartbeat:pgsql, an address for its clients and one for its
     standbys: docs/howto/databases.md. Load it into a running cluster:  cibadmin -M -c -x postgresql.xml -->
<configuration>
  <resources>
    <clone id="postgresql-clone">
      <meta_attributes id="postgresql-clone-meta">
        <nvpair id="postgresql-clone-promotable" name="promotable" value="true"/>
        <nvpair id="postgresql-clone-notify" name="notify" value="true"/>
        <nvpair id="postgresql-clone-interleave" name="interleave" value="true"/>
        <nvpair id="postgresql-clone-stickiness" name="resource-stickiness" value="100"/>
        <nvpair id="postgresql-clone-threshold" name="migration-threshold" value="1"/>
      </meta_attributes>
      <primitive id="postgresql" class="ocf" provider="heartbeat" type="pgsql">
        <instance_attributes id="postgresql-parameters">
          <nvpair id="postgresql-pgctl" name="pgctl" value="/usr/lib/postgresql/15/bin/pg_ctl"/>
          <nvpair id="postgresql-psql" name="psql" value="/usr/lib/postgresql/15/bin/psql"/>
          <nvpair id="postgresql-pgdata" name="pgdata" value="/var/lib/postgresql/15/main"/>
          <nvpair id="postgresql-config" name="config" value="/etc/postgresql/15/main/postgresql.conf"/>
          <nvpair id="postgresql-socketdir" name="socketdir" value="/var/run/postgresql"/>
          <nvpair id="postgresql-logfile" name="logfile" value="/var/log/postgresql/postgresql-15-main.log"/>
          <nvpair id="postgresql-tmpdir" name="tmpdir" value="/var/lib/postgresql/15/cluster"/>
          <nvpair id="postgresql-rep-mode" name="rep_mode" value="sync"/>
          <nvpair id="postgresql-node-list" name="node_list" value="n1 n2 n3"/>
          <nvpair id="postgresql-master-ip" name="master_ip" value="10.77.0.201"/>
          <nvpair id="postgresql-repuser" name="repuser" value="replicator"/>
          <nvpair id="postgresql-conninfo" name="primary_conninfo_opt"
                  value="passfile=/var/lib/postgresql/.pgpass keepalives_idle=2 keepalives_interval=1 keepalives_count=3"/>
        </instance_attributes>
        <operations>
          <op id="postgresql-start" name="start" interval="0" timeout="120s"/>
          <op id="postgresql-stop" name="stop" interval="0" timeout="120s"/>
          <op id="postgresql-promote" name="promote" interval="0" timeout="60s"/>
          <op id="postgresql-demote" name="demote" interval="0" timeout="120s"/>
          <op id="postgresql-notify" name="notify" interval="0" timeout="60s"/>
          <op id="postgresql-monitor-promoted" name="monitor" role="Promoted" interval="3s" timeout="60s">
            <instance_attributes id="postgresql-monitor-promoted-parameters">
              <nvpair id="postgresql-monitor-promoted-pidfile" name="pidfile" value="/run/postgresql/15-main.pid"/>
            </instance_attributes>
          </op>
          <op id="postgresql-monitor-unpromoted" name="monitor" role="Unpromoted" interval="4s" timeout="60s">
            <instance_attributes id="postgresql-monitor-unpromoted-parameters">
              <nvpair id="postgresql-monitor-unpromoted-pidfile" name="pidfile" value="/run/postgresql/15-main.pid"/>
            </instance_attributes>
          </op>
        </operations>
      </primitive>
    </clone>
    <group id="postgresql-addresses">
      <primitive id="postgresql-address" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="postgresql-address-parameters">
          <nvpair id="postgresql-address-ip" name="ip" value="10.77.0.200"/>
          <nvpair id="postgresql-address-netmask" name="cidr_netmask" value="24"/>
        </instance_attributes>
        <operations>
          <op id="postgresql-address-monitor" name="monitor" interval="10s" timeout="20s"/>
        </operations>
      </primitive>
      <primitive id="postgresql-replication-address" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="postgresql-replication-address-parameters">
          <nvpair id="postgresql-replication-address-ip" name="ip" value="10.77.0.201"/>
          <nvpair id="postgresql-replication-address-netmask" name="cidr_netmask" value="24"/>
        </instance_attributes>
        <operations>
          <op id="postgresql-replication-address-monitor" name="monitor" interval="10s" timeout="20s"/>
        </operations>
      </primitive>
    </group>
  </resources>
  <constraints>
    <rsc_colocation id="postgresql-addresses-with-primary" rsc="postgresql-addresses" with-rsc="postgresql-clone"
                    with-rsc-role="Promoted" score="INFINITY"/>
    <rsc_order id="postgresql-promote-then-addresses" first="postgresql-clone" first-action="promote"
               then="postgresql-addresses" then-action="start" symmetrical="false"/>
    <!-- Optional: else the address would stay when the primary was demoted before this decision. -->
    <rsc_order id="postgresql-demote-then-no-addresses" first="postgresql-clone" first-action="demote"
               then="postgresql-addresses" then-action="stop" symmetrical="false" kind="Optional"/>
  </constraints>
</configuration>
