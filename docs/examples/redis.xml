<!-- A replicated Redis on three nodes, and an address that follows the one that takes writes: docs/howto/databases.md.
     Load it into a running cluster:  cibadmin -M -c -x redis.xml -->
<configuration>
  <resources>
    <clone id="redis-clone">
      <meta_attributes id="redis-clone-meta">
        <nvpair id="redis-clone-promotable" name="promotable" value="true"/>
        <nvpair id="redis-clone-notify" name="notify" value="true"/>
      </meta_attributes>
      <primitive id="redis" class="ocf" provider="heartbeat" type="redis">
        <operations>
          <op id="redis-start" name="start" interval="0" timeout="120s"/>
          <op id="redis-stop" name="stop" interval="0" timeout="120s"/>
          <op id="redis-promote" name="promote" interval="0" timeout="60s"/>
          <op id="redis-demote" name="demote" interval="0" timeout="60s"/>
          <op id="redis-notify" name="notify" interval="0" timeout="60s"/>
          <op id="redis-monitor-promoted" name="monitor" role="Promoted" interval="2s" timeout="30s">
            <instance_attributes id="redis-monitor-promoted-parameters">
              <nvpair id="redis-monitor-promoted-pidfile" name="pidfile" value="/run/redis/redis-server.pid"/>
            </instance_attributes>
          </op>
          <op id="redis-monitor-unpromoted" name="monitor" role="Unpromoted" interval="3s" timeout="30s"/>
        </operations>
      </primitive>
    </clone>
    <primitive id="redis-address" class="ocf" provider="heartbeat" type="IPaddr2">
      <instance_attributes id="redis-address-parameters">
        <nvpair id="redis-address-ip" name="ip" value="10.77.0.102"/>
        <nvpair id="redis-address-netmask" name="cidr_netmask" value="24"/>
      </instance_attributes>
      <operations>
        <op id="redis-address-monitor" name="monitor" interval="10s" timeout="20s"/>
      </operations>
    </primitive>
  </resources>
  <constraints>
    <rsc_colocation id="redis-address-with-promoted" rsc="redis-address" with-rsc="redis-clone"
                    with-rsc-role="Promoted" score="INFINITY"/>
    <rsc_order id="redis-promote-then-address" first="redis-clone" first-action="promote" then="redis-address"
               then-action="start"/>
  </constraints>
</configuration>
