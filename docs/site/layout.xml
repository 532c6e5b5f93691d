<doxygenlayout version="1.0">
  <navindex>
    <tab type="mainpage" title="Home"/>
    <tab type="user" url="@ref contents" title="All pages"/>
    <tab type="usergroup" title="Start">
      <tab type="user" url="@ref readme" title="A first program"/>
      <tab type="user" url="@ref tour" title="Five-minute tour"/>
      <tab type="user" url="@ref concepts" title="Concepts"/>
      <tab type="user" url="@ref embedding" title="Embedding"/>
      <tab type="user" url="@ref state_machine" title="Writing a state machine"/>
      <tab type="user" url="@ref guarantees" title="Guarantees"/>
    </tab>
    <tab type="usergroup" title="Features">
      <tab type="usergroup" title="Writes and reads">
        <tab type="user" url="@ref sessions" title="Exactly-once writes"/>
        <tab type="user" url="@ref ordering" title="Commands in order"/>
        <tab type="user" url="@ref reads" title="Reads of bounded age"/>
        <tab type="user" url="@ref feed" title="The change feed"/>
        <tab type="user" url="@ref time" title="The time of a command"/>
      </tab>
      <tab type="usergroup" title="Members and leaders">
        <tab type="user" url="@ref membership" title="Changing the members"/>
        <tab type="user" url="@ref leadership" title="Leadership"/>
      </tab>
      <tab type="usergroup" title="Storage and transport">
        <tab type="user" url="@ref storage" title="Storage"/>
        <tab type="user" url="@ref large_states" title="Large states"/>
        <tab type="user" url="@ref transport" title="Transport"/>
      </tab>
      <tab type="usergroup" title="Watch and test">
        <tab type="user" url="@ref monitoring" title="Monitoring"/>
        <tab type="user" url="@ref divergence" title="Replicas that diverge"/>
        <tab type="user" url="@ref simulation" title="Deterministic simulation"/>
        <tab type="user" url="@ref linearizability" title="Linearizability checker"/>
      </tab>
      <tab type="usergroup" title="Hosts (Multi-Raft)">
        <tab type="user" url="@ref placement" title="A cluster of hosts"/>
        <tab type="user" url="@ref groups" title="The resources of a host"/>
        <tab type="user" url="@ref recovery" title="Disaster recovery of hosts"/>
        <tab type="user" url="@ref shared_log" title="The shared log"/>
        <tab type="user" url="@ref quiescence" title="Sleeping groups"/>
      </tab>
      <tab type="user" url="@ref examples" title="Examples"/>
    </tab>
    <tab type="usergroup" title="Operating">
      <tab type="user" url="@ref on_call" title="On call"/>
      <tab type="user" url="@ref operations" title="Procedures for nodes"/>
      <tab type="user" url="@ref host_procedures" title="Procedures for hosts"/>
      <tab type="user" url="@ref host_deployment" title="Deploy hosts"/>
      <tab type="user" url="@ref admin_pages" title="Watch a cluster"/>
      <tab type="user" url="@ref failures" title="Failures"/>
      <tab type="user" url="@ref upgrading" title="Upgrading"/>
      <tab type="user" url="@ref live_options" title="Live options"/>
      <tab type="user" url="@ref security" title="Security"/>
      <tab type="user" url="@ref kvserver" title="The kvserver"/>
      <tab type="user" url="@ref kubernetes" title="Kubernetes"/>
      <tab type="user" url="@ref performance" title="Performance"/>
    </tab>
    <tab type="usergroup" title="Reference">
      <tab type="user" url="@ref errors" title="Errors"/>
      <tab type="user" url="@ref calls" title="What each call promises"/>
      <tab type="user" url="@ref limits" title="Limits of the guarantees"/>
      <tab type="user" url="@ref rare_cases" title="Rare cases"/>
      <tab type="user" url="@ref advanced" title="Advanced ways"/>
      <tab type="user" url="@ref shared_database" title="Many groups in one RocksDB"/>
      <tab type="user" url="@ref http_server" title="The HTTP server"/>
      <tab type="user" url="@ref raftctl" title="raftctl"/>
      <tab type="user" url="@ref admin_endpoints" title="Admin endpoints"/>
      <tab type="user" url="@ref kvserver_details" title="Details of the kvserver"/>
      <tab type="user" url="@ref packages" title="Building and platforms"/>
      <tab type="user" url="@ref compatibility" title="Compatibility"/>
      <tab type="user" url="@ref comparison" title="Comparison"/>
      <tab type="user" url="@ref glossary" title="Glossary"/>
      <tab type="user" url="@ref changelog" title="Changelog"/>
    </tab>
    <tab type="usergroup" title="Internals">
      <tab type="user" url="@ref architecture" title="Architecture"/>
      <tab type="user" url="@ref contributing" title="Contributing"/>
      <tab type="user" url="@ref decisions" title="Decisions"/>
      <tab type="user" url="@ref formats" title="Formats"/>
      <tab type="user" url="@ref elections" title="Who leads, and when"/>
      <tab type="user" url="@ref repairs" title="Repairs and handshakes"/>
      <tab type="user" url="@ref disk_use" title="Use of the disk"/>
      <tab type="user" url="@ref permits" title="Permits of a host"/>
      <tab type="user" url="@ref planner" title="The planner"/>
      <tab type="user" url="@ref costs" title="Costs of a host"/>
      <tab type="user" url="@ref writing_a_storage" title="Writing a storage"/>
      <tab type="user" url="@ref writing_a_transport" title="Writing a transport"/>
      <tab type="user" url="@ref driving_the_core" title="Driving the core"/>
      <tab type="user" url="@ref testing" title="Testing"/>
      <tab type="user" url="@ref simulated_faults" title="Simulated faults"/>
      <tab type="user" url="@ref checks" title="Invariants"/>
    </tab>
    <tab type="modules" title="API reference" intro="The classes and functions of the public headers, grouped by task."/>
    <tab type="classlist" title="All classes" intro="All classes with a short description."/>
  </navindex>
  <class>
    <briefdescription visible="no"/>
    <includes visible="$SHOW_HEADERFILE"/>
    <detaileddescription title="Overview"/>
    <memberdecl>
      <membergroups visible="yes"/>
      <nestedclasses visible="yes"/>
      <publictypes/>
      <publicstaticmethods/>
      <publicmethods/>
      <publicattributes/>
      <publicstaticattributes/>
      <protectedmethods/>
      <friends/>
      <related/>
    </memberdecl>
    <memberdef>
      <typedefs/>
      <enums/>
      <constructors/>
      <functions/>
      <related/>
      <variables/>
    </memberdef>
  </class>
  <group>
    <briefdescription visible="no"/>
    <detaileddescription title="Overview"/>
    <memberdecl>
      <classes visible="yes"/>
      <functions/>
      <enums/>
      <typedefs/>
      <variables/>
      <membergroups visible="yes"/>
    </memberdecl>
    <memberdef>
      <functions/>
      <enums/>
      <typedefs/>
      <variables/>
    </memberdef>
  </group>
</doxygenlayout>
