<!-- A replicated PostgreSQL 15 on three nodes by PAF (ocf:heartbeat:pgsqlms), and an address that follows the primary:
     docs/howto/databases.md. Load it into a running cluster:  cibadmin -M -c -x postgresql-paf.xml -->
<configuration>
  <resources>
    <clone id="postgresql-clone">
      <meta_attributes id="postgresql-clone-meta">
        <nvpair id="postgresql-clone-promotable" name="promotable" value="true"/>
        <nvpair id="postgresql-clone-notify" name="notify" value="true"/>
        <nvpair id="postgresql-clone-interleave" name="interleave" value="true"/>
        <nvpair id="postgresql-clone-stickiness" name="resource-stickiness" value="10"/>
      </meta_attributes>
      <primitive id="postgresql" class="ocf" provider="heartbeat" type="pgsqlms">
        <instance_attributes id="postgresql-parameters">
          <nvpair id="postgresql-bindir" name="bindir" value="/usr/lib/postgresql/15/bin"/>
          <nvpair id="postgresql-pgdata" name="pgdata" value="/etc/postgresql/15/main"/>
          <nvpair id="postgresql-datadir" name="datadir" value="/var/lib/postgresql/15/main"/>
          <nvpair id="postgresql-pghost" name="pghost" value="/var/run/postgresql"/>
        </instance_attributes>
        <operations>
          <op id="postgresql-start" name="start" interval="0" timeout="60s"/>
          <op id="postgresql-stop" name="stop" interval="0" timeout="60s"/>
          <op id="postgresql-promote" name="promote" interval="0" timeout="30s"/>
          <op id="postgresql-demote" name="demote" interval="0" timeout="120s"/>
          <op id="postgresql-notify" name="notify" interval="0" timeout="60s"/>
          <op id="postgresql-monitor-promoted" name="monitor" role="Promoted" interval="5s" timeout="60s">
            <instance_attributes id="postgresql-monitor-promoted-parameters">
              <nvpair id="postgresql-monitor-promoted-pidfile" name="pidfile" value="/run/postgresql/15-main.pid"/>
            </instance_attributes>
          </op>
          <op id="postgresql-monitor-unpromoted" name="monitor" role="Unpromoted" interval="6s" timeout="60s">
            <instance_attributes id="postgresql-monitor-unpromoted-parameters">
              <nvpair id="postgresql-monitor-unpromoted-pidfile" name="pidfile" value="/run/postgresql/15-main.pid"/>
            </instance_attributes>
          </op>
        </operations>
      </primitive>
    </clone>
    <primitive id="postgresql-address" class="ocf" provider="heartbeat" type="IPaddr2">
      <instance_attributes id="postgresql-address-parameters">
        <nvpair id="postgresql-address-ip" name="ip" value="10.77.0.200"/>
        <nvpair id="postgresql-address-netmask" name="cidr_netmask" value="24"/>
      </instance_attributes>
      <operations>
        <op id="postgresql-address-monitor" name="monitor" interval="10s" timeout="20s"/>
      </operations>
    </primitive>
  </resources>
  <constraints>
    <rsc_colocation id="postgresql-address-with-primary" rsc="postgresql-address" with-rsc="postgresql-clone"
                    with-rsc-role="Promoted" score="INFINITY"/>
    <rsc_order id="postgresql-promote-then-address" first="postgresql-clone" first-action="promote"
               then="postgresql-address" then-action="start" symmetrical="false"/>
    <!-- Optional: else the address would stay when the primary was demoted before this decision. -->
    <rsc_order id="postgresql-demote-then-no-address" first="postgresql-clone" first-action="demote"
               then="postgresql-address" then-action="stop" symmetrical="false" kind="Optional"/>
  </constraints>
</configuration>
