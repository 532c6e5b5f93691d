<doxygenlayout version="1.0">
  <navindex>
    <tab type="mainpage" title="Start"/>
    <tab type="user" url="@ref readme" title="A first program"/>
    <tab type="user" url="@ref contents" title="All pages"/>
    <tab type="usergroup" title="Using libraft">
      <tab type="user" url="@ref concepts" title="Concepts"/>
      <tab type="user" url="@ref embedding" title="Embedding"/>
      <tab type="user" url="@ref state_machine" title="Writing a state machine"/>
      <tab type="user" url="@ref guarantees" title="Guarantees"/>
      <tab type="user" url="@ref tour" title="Five-minute tour"/>
      <tab type="user" url="@ref examples" title="Examples"/>
      <tab type="user" url="@ref comparison" title="Comparison"/>
      <tab type="user" url="@ref migrating" title="Coming from NuRaft or braft"/>
      <tab type="user" url="@ref packages" title="Building and packages"/>
      <tab type="user" url="@ref platforms" title="Platforms"/>
      <tab type="user" url="@ref compatibility" title="Compatibility"/>
      <tab type="user" url="@ref calls" title="What each call promises"/>
      <tab type="user" url="@ref errors" title="Errors"/>
      <tab type="user" url="@ref sessions" title="Exactly-once writes"/>
      <tab type="user" url="@ref ordering" title="Commands in order"/>
      <tab type="user" url="@ref time" title="The time of a command"/>
      <tab type="user" url="@ref membership" title="Changing the members"/>
      <tab type="user" url="@ref leadership" title="Leadership"/>
      <tab type="user" url="@ref feed" title="The feed of commands"/>
      <tab type="user" url="@ref reads" title="Reads of bounded age"/>
      <tab type="user" url="@ref storage" title="Storage"/>
      <tab type="user" url="@ref transport" title="Transport and TLS"/>
      <tab type="user" url="@ref monitoring" title="Monitoring"/>
      <tab type="user" url="@ref divergence" title="Replicas that diverge"/>
      <tab type="user" url="@ref http_server" title="HTTP server"/>
      <tab type="user" url="@ref groups" title="Multi-Raft"/>
      <tab type="user" url="@ref placement" title="A cluster of hosts"/>
      <tab type="user" url="@ref recovery" title="Recovery"/>
      <tab type="user" url="@ref shared_log" title="The shared log"/>
      <tab type="user" url="@ref quiescence" title="Sleeping groups"/>
      <tab type="user" url="@ref large_states" title="Large states"/>
      <tab type="user" url="@ref simulation" title="Deterministic simulation"/>
      <tab type="user" url="@ref linearizability" title="Linearizability checker"/>
    </tab>
    <tab type="usergroup" title="Operating a cluster">
      <tab type="user" url="@ref operations" title="Procedures and alerts"/>
      <tab type="user" url="@ref failures" title="Failures"/>
      <tab type="user" url="@ref upgrading" title="Upgrading"/>
      <tab type="user" url="@ref old_releases" title="Upgrading from old releases"/>
      <tab type="user" url="@ref security" title="Security"/>
      <tab type="user" url="@ref raftctl" title="raftctl"/>
      <tab type="user" url="@ref live_options" title="Live options"/>
      <tab type="user" url="@ref admin_pages" title="Admin endpoints"/>
      <tab type="user" url="@ref kvserver" title="The kvserver"/>
      <tab type="user" url="@ref kubernetes" title="Kubernetes"/>
      <tab type="user" url="@ref performance" title="Performance"/>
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
      <tab type="user" url="@ref explorer" title="Model checking"/>
    </tab>
    <tab type="user" url="@ref glossary" title="Glossary"/>
    <tab type="modules" title="Reference" intro="The classes and functions of the public headers, grouped by task."/>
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
