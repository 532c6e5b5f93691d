<doxygenlayout version="1.0">
  <navindex>
    <tab type="mainpage" title="Start"/>
    <tab type="user" url="@ref tour" title="Five-minute tour"/>
    <tab type="user" url="@ref concepts" title="Concepts"/>
    <tab type="user" url="@ref readme" title="A first program"/>
    <tab type="usergroup" title="Embed libraft">
      <tab type="user" url="@ref embedding" title="Run a node"/>
      <tab type="user" url="@ref state_machine" title="Write a state machine"/>
      <tab type="user" url="@ref sessions" title="Exactly-once writes"/>
      <tab type="user" url="@ref divergence" title="Replicas that diverge"/>
      <tab type="user" url="@ref groups" title="Many groups"/>
      <tab type="user" url="@ref examples" title="Examples"/>
      <tab type="user" url="@ref writing_a_storage" title="Write a storage"/>
      <tab type="user" url="@ref writing_a_transport" title="Write a transport"/>
      <tab type="user" url="@ref simulation" title="Simulate your service"/>
      <tab type="user" url="@ref linearizability" title="Check linearizability"/>
      <tab type="user" url="@ref driving_the_core" title="Drive the core yourself"/>
      <tab type="user" url="@ref packages" title="Building and packages"/>
      <tab type="user" url="@ref http_server" title="The HTTP server"/>
      <tab type="user" url="@ref errors" title="Errors"/>
    </tab>
    <tab type="usergroup" title="Operate a cluster">
      <tab type="user" url="@ref operations" title="Everyday operation"/>
      <tab type="user" url="@ref raftctl" title="raftctl"/>
      <tab type="user" url="@ref admin_pages" title="Admin endpoints"/>
      <tab type="user" url="@ref membership" title="Change the members"/>
      <tab type="user" url="@ref security" title="TLS"/>
    </tab>
    <tab type="usergroup" title="Decide">
      <tab type="user" url="@ref guarantees" title="Guarantees"/>
      <tab type="user" url="@ref testing" title="How libraft is tested"/>
      <tab type="user" url="@ref performance" title="Performance"/>
      <tab type="user" url="@ref comparison" title="Comparison"/>
    </tab>
    <tab type="modules" title="Reference" intro="The classes and functions of the public headers, grouped by task."/>
    <tab type="classlist" title="All classes" intro="All classes with a short description."/>
    <tab type="usergroup" title="The key-value store">
      <tab type="user" url="@ref kvserver" title="kvserver"/>
      <tab type="user" url="@ref formats" title="Formats"/>
    </tab>
    <tab type="usergroup" title="Change libraft">
      <tab type="user" url="@ref architecture" title="Architecture"/>
      <tab type="user" url="@ref checks" title="Invariants"/>
      <tab type="user" url="@ref explorer" title="Model checking"/>
      <tab type="user" url="@ref decisions" title="Decisions"/>
      <tab type="user" url="@ref contributing" title="Contributing"/>
    </tab>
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
