/** Each row has a section, a code, and lines between "|" that are refused with it. */
export const escapes = String.raw`
Service command ExecStart=+/bin/id|ExecStart=!/bin/id|ExecStop=!!/bin/id|ExecReload=-+/bin/id
Service command ExecStartPre="\x2b/bin/id"|ExecStartPost=\x2b/bin/id|ExecCondition='+'/bin/id
Service command ExecStopPost=/bin/true ; +/bin/id|ExecStart=; +/bin/id|ExecStart=@/bin/id a|ExecStart=%I
Service sandbox User=root|User=|DynamicUser=no|CapabilityBoundingSet=~|Slice=system.slice|LimitCORE=1
Service sandbox BindReadOnlyPaths=/var|TemporaryFileSystem=|SystemCallFilter=@mount|IPAddressDeny=
Service sandbox SocketBindAllow=any|SocketBindAllow=22|SocketBindDeny=|MemorySwapMax=1G
Service option PermissionsStartOnly=yes|PAMName=login|Group=root|SupplementaryGroups=disk|Delegate=yes
Service option AmbientCapabilities=CAP_SYS_ADMIN|SecureBits=keep-caps|SELinuxContext=a|AppArmorProfile=a
Service option SmackProcessLabel=a|DeviceAllow=/dev/sda|ImportCredential=*|StandardInput=file:/etc/a
Service option OpenFile=/etc/a|PassEnvironment=A|TTYPath=/etc/a|UtmpIdentifier=a
Service option PIDFile=/etc/a|BindPaths=/|RootDirectory=/|RootImage=/a|MountImages=/a:/b|ExtensionImages=/a
Service option NetworkNamespacePath=/a|Sockets=a.socket|BusName=a.b
Service option CPUWeight=10000|MemoryMin=1G|LimitMEMLOCK=1G|FileDescriptorStoreMax=9
Service option IPAddressAllow=any|BPFProgram=a:/b|IPEgressFilterPath=/a|NFTSet=a|LogExtraFields=A=b
Service option LogNamespace=a|LogRateLimitBurst=0|ConfigurationDirectory=shop-a|FailureAction=reboot
Service option LoadCredentialEncrypted=shop-a|ProtectSystem=no|user=root|constructor=a|MemoryLimit=9G
Service option RuntimeDirectory=shop-a|RuntimeDirectoryPreserve=yes
Service command ExecStart=/bin/true %i; +/bin/id
Service syntax Environment=A=\%i
Service value Type=dbus|Type=idle|KillMode=process|KillMode=none|CacheDirectoryMode=0777
Service value StandardOutput=file:/etc/a|StandardError=kmsg|Nice=-20|Nice=20|OOMScoreAdjust=-1000
Service value CPUSchedulingPolicy=fifo|IOSchedulingClass=realtime
Service credential EnvironmentFile=/etc/a|EnvironmentFile=%E/a|EnvironmentFile=*.env|EnvironmentFile=/srv/shop/env
Service credential EnvironmentFile=/run/credstore/shop-*|EnvironmentFile=/run/credstore/shop-a/../bank-a
Service credential LoadCredential=bank-a|LoadCredential=shop-a:bank-a|LoadCredential=shop-a:/etc/a
Service credential LoadCredential=a:./shop-a|LoadCredential=a\:shop-a|Environment=A=%t/credstore/bank-a
Service directory StateDirectory=muster|CacheDirectory=shop-a apt|LogsDirectory=shop-a/b
Service directory StateDirectory=shop-a:muster|StateDirectory=shop-%I|StateDirectory="shop-a"
Service directory WorkingDirectory=/root|WorkingDirectory=~|WorkingDirectory=/var/lib/shop-a
Service amount MemoryMax=infinity|MemoryMax=0|MemoryMax=50%|MemoryMax=1g|MemoryMax=|MemoryHigh=100%
Service amount CPUQuota=0%|CPUQuota=090%|CPUQuota=2|CPUQuota=%i%|CPUQuota=|TasksMax=4097|TasksMax=10%
Service amount LimitNOFILE=65537|LimitNOFILE=1:infinity|LimitNOFILE=9:1
Unit option ConditionPathExists=/a|AssertPathExists=/a|RequiresMountsFor=/a|JoinsNamespaceOf=a.service
Unit option Conflicts=musterd.service|OnSuccess=reboot.target|OnFailureJobMode=isolate|Upholds=a.service
Unit option SuccessAction=reboot|StartLimitAction=reboot|DefaultDependencies=no
Unit dependency Wants=reboot.target|Requires=network.target|Before=network.target|After=bank-a.service
Unit dependency OnFailure=shop-db.service halt.target|BindsTo=shop-a.mount|Wants=shop-web@.service
Unit dependency Wants=shop.service|Before=shop.service
Timer option WakeSystem=yes
Timer dependency Unit=reboot.target|Unit=shop.service
Socket option ExecStartPre=/bin/id|ListenFIFO=/a|Symlinks=/a|Accept=yes|ReusePort=yes|SocketUser=root
Socket port ListenStream=/run/a|ListenStream=@a|ListenStream=22|ListenDatagram=8100|ListenStream=08000
Socket dependency Service=ssh.service
X-Fleet option Global=yes|Replaces=shop-db.service|MachineID=a|X-ConditionMachineID=a|X-Conflicts=*
X-Fleet option MemoryReservation=1M|CPUReservation=1|DiskReservation=1G|Proxy=haproxy|Certificates=internal
X-Fleet option TrustedProxies=10.0.0.1|ProxyProtocol=yes
X-Fleet credential RouteAuth=bank-users|RouteAuth=route-tls.shop|RouteAuth=shop-a bank-a
X-Fleet dependency Conflicts=*|MachineOf=shop-a"bank-a|AvoidUnits=shop*|SpreadUnits=shop-a bank-a
X-Fleet port Ports=80|Ports=8000,80|Ports=8090-8100|Ports=192.0.2.1:8000|Ports=%i|Check=tcp:8000
X-Fleet port Check=http://:2379/health|Check="tcp:22"
X-Fleet command Check=exec +/bin/id|Check="exec !/bin/id"|Check=exec true ; +/bin/id|Check="exec a b\"
X-Fleet files Files=a:/etc/a|Files=a:/srv|Files=a:/srv/../etc|Files=a:/srv/%I|Files=a:%S/shop-a
X-Files files Tree=sha256:${'0'.repeat(64)}:/etc/a|Tree=sha256:${'0'.repeat(64)}:app.env
X-Muster sandbox Confined=bank 1
X-Other option Description=a
Container option Image=a`
  .trim()
  .split('\n')
  .flatMap((row) => {
    const [section = '', code, ...lines] = row.split(' ');
    return lines
      .join(' ')
      .split('|')
      .map((line) => [section, line, `confined-${code}`] as const);
  });
