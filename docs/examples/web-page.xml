<!-- A service address and a web page that live and move together.
     Load it into a running cluster:  cibadmin -M -c -x web-page.xml -->
<configuration>
  <resources>
    <group id="web">
      <primitive id="web-address" class="ocf" provider="heartbeat" type="Address">
        <instance_attributes id="web-address-parameters">
          <nvpair id="web-address-ip" name="ip" value="127.0.0.77"/>
        </instance_attributes>
        <operations>
          <op id="web-address-monitor" name="monitor" interval="5s" timeout="20s"/>
        </operations>
      </primitive>
      <primitive id="web-page" class="ocf" provider="heartbeat" type="WebPage">
        <instance_attributes id="web-page-parameters">
          <nvpair id="web-page-ip" name="ip" value="127.0.0.77"/>
          <nvpair id="web-page-port" name="port" value="8377"/>
        </instance_attributes>
        <operations>
          <op id="web-page-monitor" name="monitor" interval="1s" timeout="20s"/>
        </operations>
      </primitive>
    </group>
  </resources>
</configuration>
