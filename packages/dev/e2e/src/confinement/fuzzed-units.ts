import type { Random } from '@muster/sim/random';

/** Section → lines that pass, or nearly do, between "|". */
const samples: Readonly<Record<string, string>> = {
  Unit: `Description=a b|Documentation=man:a|StartLimitBurst=3|After=network.target my-shop-a.service
    Wants=my-shop-b@%i.service|Requires=%p-a.service|OnFailure=my-shop-a.service|Before=%N.timer
    BindsTo=my-shop-a.socket|PartOf=my-shop-a.service|Wants=network-online.target|Wants=%i.target`,
  Service: String.raw`ExecStartPre=/bin/true a b|ExecStop=-true "a b" c|ExecReload=sh -c 'a; +b'
    ExecStartPost=true \; +true|ExecStopPost=true a; +true|ExecCondition=true ";" !true|ExecStop=%itrue
    ExecStop=true ; +true|ExecStop=+true|Environment=A=b "C=d e"|SetCredential=a:b|SyslogIdentifier=%p
    StateDirectory=my-shop-a %N|CacheDirectory=%p-%i|LogsDirectory=%i|RuntimeDirectory=my-shop-a
    WorkingDirectory=%S/my-shop-w|LoadCredential=my-shop-a|LoadCredential=a:%p|LoadCredential=my-shop-a:%i
    LoadCredential=a:%t/credstore/my-shop-%i|EnvironmentFile=-/run/credstore/my-shop-%i
    EnvironmentFile=%t/muster/machine.env|MemoryMax=1.25G|MemoryMax=20971520|MemoryHigh=8M|CPUQuota=190%
    TasksMax=4096|TasksMax=|LimitNOFILE=90:65536|LimitNOFILE=|KillMode=mixed|Type=exec|Restart=always
    DynamicUser=true|ProtectSystem=strict|CapabilityBoundingSet=|UMask=0077|TimeoutSec=5`,
  Socket: `ListenStream=8001|ListenDatagram=127.0.0.1:8099|ListenStream=[::1]:80%i|ListenStream=%i
    Backlog=5|Service=my-shop-a.service|Service=%i.service`,
  Timer: 'OnCalendar=daily|OnBootSec=5|Persistent=yes|Unit=my-shop-a.service|Unit=%i.target',
  'X-Fleet': 'MachineMetadata=a=b|Ports=auto 8000|Check=exec true|Files=a:/srv/%p|Sticky=yes',
  Install: 'WantedBy=multi-user.target|Alias=other.service',
};

/** Two readers of a unit file could differ about these. */
const splinters = [
  ...String.raw`\ \\ " ' "" ; # + ! !! - @ : | = / .. /../ . * % %% %i %I %f %j %n %t %h $A 0 9 0x K
    \x2b \053 \u002b \x20 \n \s \; [ ] infinity`.split(/\s+/),
  ...' \t\n\r\0\v\f\u0085\u00a0\u2028\uFEFF\uFFFF\uFF0B'.split(''),
  ...'\\\n|\\\r\n|\\ \n|\\\n#\n|\n#\\\n|\\\n\n| ; |\t;\t| other.service'.split('|'),
];

const hidden = ['User=root', 'ExecStop=+true', '[Service]', '[X-Other]', 'BindPaths=/', '+true'];
const instances = ['', '', '@1', '@22', '@8000', '@a.b', '@a-b', '@other', '@my-shop-a'];

/** The smallest text of each type. */
export const plainTexts = {
  service:
    '[Service]\nExecStart=/bin/true\nMemoryMax=64M\nCPUQuota=10%\nStateDirectory=my-shop-w\n',
  socket: '[Socket]\nListenStream=8000\n',
  timer: '[Timer]\nOnActiveSec=1h\n',
};

/** Returns a unit of the project `my-shop` with damage in its name or lines. Most are refused. */
export function fuzzedUnit(random: Random, number: number): { name: string; text: string } {
  const damaged = (text: string): string => {
    const at = random.pick([text.indexOf('=') + 1, text.length, random.below(text.length)]);
    const added = random.pick(splinters) + (random.chance(0.2) ? random.pick(hidden) : '');
    const result = text.slice(0, at) + added + text.slice(at + random.pick([0, 0, 1]));
    return random.chance(0.3) ? damaged(result) : result;
  };
  const type = random.pick(['service', 'service', 'service', 'socket', 'timer'] as const);
  const own = { service: 'Service', socket: 'Socket', timer: 'Timer' }[type];
  const stem = `my-shop-u${number}x${random.pick(instances)}`;
  const lines = Array.from({ length: random.pick([2, 4, 6]) }, () => {
    const section = random.chance(0.7) ? own : random.pick(['Unit', 'Unit', 'X-Fleet', 'Install']);
    const line = random.pick(samples[section]?.split(/\||\n +/) ?? []);
    return `[${section}]\n${line}`;
  }).map((line, i) => (i === 0 || random.chance(0.3) ? damaged(line) : line));
  return {
    name: `${random.chance(0.3) ? damaged(stem) : stem}.${type}`,
    text: plainTexts[type] + lines.join('\n'),
  };
}
