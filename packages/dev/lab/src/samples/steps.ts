import { registry, serveImages } from '../fixtures/podman-cluster.ts';
import { untilText } from '../lab.ts';
import type { Recording, Release } from './recording.ts';
import { startResticServer } from './restic-server.ts';

interface Step {
  readonly since: Release;
  readonly run: (recording: Recording) => Promise<unknown>;
}

/** What a sample contains. A release that stores something new adds a step, or lines to one. */
export const steps: readonly Step[] = [
  { since: '0.1.0', run: startUnitsWithoutProject },
  { since: '0.2.0', run: startProxy },
  { since: 'late 0.1.0', run: applyShop },
  { since: 'late 0.1.0', run: applyPlainUnits },
  { since: 'late 0.1.0', run: syncAndUndo },
  { since: '0.5.0', run: setBackupStorage },
  { since: '0.2.0', run: applySandboxedProject },
  { since: '0.4.0', run: applyComposeFile },
  { since: '0.1.0', run: changeSettings },
];

const sleeps = '[Service]\nExecStart=/bin/sleep infinity\n';
const job = '[Service]\nType=oneshot\nExecStart=/bin/true\n';
const service = `${sleeps}[X-Fleet]\nMinReadySec=0\n`;

async function startUnitsWithoutProject(r: Recording): Promise<void> {
  await r.write('units', 'start', {
    'plain.service': `${sleeps}[X-Fleet]\nMachineMetadata=disk=ssd\nOnPartition=stop\n`,
    'beside.service': `${sleeps}[X-Fleet]\nMachineOf=plain.service\n`,
    'echo@.service': `${sleeps}[X-Fleet]\nConflicts=echo@*.service\n`,
    'everywhere.service': `${sleeps}[X-Fleet]\nGlobal=true\n`,
    'unused.service': sleeps,
    'tick.service': '[Service]\nType=oneshot\nExecStart=/bin/touch /run/ticked\n',
    'tick.timer': '[Timer]\nOnActiveSec=1\nAccuracySec=1\n[X-Fleet]\nMachineOf=tick.service\n',
  });
  await r.sh(`cd units
    musterctl submit echo@.service unused.service
    musterctl load tick.service
    musterctl start plain.service beside.service everywhere.service echo@1 echo@2 tick.timer
    musterctl restart echo@1`);
  const ticks = [1, 2].map((machine) => () => r.cluster.lab.sh(machine, 'ls /run'));
  await untilText(async () => (await Promise.all(ticks.map((list) => list()))).join(), /ticked/);
}

function startProxy(r: Recording): Promise<string> {
  return r.sh('musterctl start /usr/share/muster/proxy.service');
}

function writeResticEnv(r: Recording, repository: string, password: string): Promise<string> {
  const lines = `RESTIC_REPOSITORY=${repository} RESTIC_PASSWORD=${password}`;
  return r.sh(`printf '%s\\n' ${lines} >restic.env`);
}

async function setBackupStorage(r: Recording): Promise<void> {
  await writeResticEnv(r, await startResticServer(r.cluster.lab), 'of-the-cluster');
  await r.sh('musterctl backup-storage set restic.env');
}

/** Two revisions, with files, a route, secrets, a migration and a database. */
async function applyShop(r: Recording): Promise<void> {
  const web = (version: number): string => `[Service]
Environment=VERSION=${version}
ExecStart=${r.has('0.2.0') ? '/bin/busybox httpd -f -p ${PORT} -h /opt/app' : '/bin/sleep infinity'}
LoadCredential=password
[X-Fleet]
MinReadySec=0
Conflicts=web@*.service
${r.since('0.2.0', 'Files=app:/opt/app\nPorts=auto\nRoute=shop.test\nCheck=/\nDrainSec=0\n')}\
${r.since('0.3.0', 'RouteAllow=10.0.0.0/8\n')}`;
  await r.sh('printf first >value; musterctl credential set password value');
  if (r.has('0.4.0')) {
    // With a secret of the project's own, the backup job has another text than with the storage.
    await writeResticEnv(r, '/mnt/shared', 'of-the-shop');
    await r.sh('musterctl credential set shop-backup.env restic.env');
  }
  await r.apply('shop', {
    'muster.yaml': 'project: shop\nunits:\n  web@: 2\n',
    'web@.service': web(1),
    'db.service': `${service}Sticky=yes\nMachineID=${r.server}\n${r.since('0.4.0', 'Backup=yearly\n')}\
${r.since('0.5.0', 'GenerateSecret=db-password\n')}[Service]\nStateDirectory=db\n`,
    ...(r.has('0.2.0') && {
      'app/index.html': 'first\n',
      // Early releases have uploaded the files of the macOS Finder, which later ones leave out.
      'app/.DS_Store': 'finder\n',
      'migrate.service': `${job}[X-Fleet]\nOnce=yes\nFiles=app:/opt/app\n`,
      'seed.service': `${job}[X-Fleet]\nOnce=yes\n`,
    }),
  });
  await r.apply('shop', {
    'web@.service': web(2),
    ...(r.has('0.2.0') && { 'app/index.html': 'second\n' }),
  });
  await r.sh('printf second >value; musterctl credential set password value');
  if (r.has('0.4.0')) await r.sh('echo row >/var/lib/db/table; musterctl data backup db');
}

/** Units to which later releases add placement or another desired state, if they are new. */
function applyPlainUnits(r: Recording): Promise<void> {
  const pin = `[X-Fleet]\nMachineID=${r.worker}\nMinReadySec=0\n`;
  const wanted = '[Install]\nWantedBy=multi-user.target\n';
  return r.apply('home', {
    'muster.yaml': 'project: home\n',
    'mnt-nas.mount': `[Mount]\nWhat=tmpfs\nType=tmpfs\nWhere=/mnt/nas\n${pin}`,
    'index.service': `[Unit]\nRequiresMountsFor=/mnt/nas\nOnFailure=page.service\n${job}${wanted}${pin}`,
    'page.service': job + pin,
    'report.service': job + pin,
    'report.timer': `[Timer]\nOnCalendar=yearly\nPersistent=true\n${pin}`,
    'reader.service': `${sleeps}EnvironmentFile=reader.env\n${pin}`,
    'reader.env': 'MODE=live\n',
  });
}

/** Syncs two commits, and undoes the second one, which no later sync may deploy again. */
async function syncAndUndo(r: Recording): Promise<void> {
  const pin = `[X-Fleet]\nMachineID=${r.server}\nMinReadySec=0\n`;
  await r.sh(`ln -s /usr/lib/git-core/git /usr/lib/git-core/git-upload-pack /usr/local/bin
    git config --system user.name sample; git config --system user.email sample@example.org
    git init -q -b main blog`);
  for (const version of [1, 2]) {
    await r.write('blog', 'sync', {
      'muster.yaml': 'project: blog\n',
      'blog.service': `[Unit]\nOnFailure=blog-alert.service\n${sleeps}Environment=VERSION=${version}\n${pin}`,
      'blog-alert.service': job + pin,
    });
    await r.sh(`git -C blog add -A; git -C blog commit -qm 'Version ${version}'`);
    if (version === 1 && r.has('0.6.0')) await followBlog(r);
    await r.sh(r.has('0.6.0') ? 'systemctl start sync-blog.service' : 'musterctl sync /srv/blog');
    const rollout = async (): Promise<string> => {
      const { number, state } = JSON.parse(await r.sh('musterctl rollout blog -o json'));
      return `${number} ${state}`;
    };
    await untilText(rollout, `${version} done`);
  }
  await r.sh('musterctl rollout undo --yes blog');
}

/** The cluster records what a project follows only if the job of a timer syncs it. */
function followBlog(r: Recording): Promise<void> {
  const pin = `[X-Fleet]\nMachineID=${r.server}\n`;
  return r.apply('sync', {
    'muster.yaml': 'project: sync-blog\n',
    'sync-blog.service': `[Service]\nType=oneshot\nExecStart=musterctl sync /srv/blog\n${pin}`,
    'sync-blog.timer': `[Timer]\nOnCalendar=yearly\n${pin}`,
  });
}

async function applySandboxedProject(r: Recording): Promise<void> {
  const limits = `--memory 2G --cpus 2 --units 8 --ports 9000-9099${r.since('0.3.0', ' --connect none')}`;
  await r.sh(`musterctl limits set team ${limits}`);
  const quota = '[Service]\nMemoryMax=64M\nCPUQuota=10%\n';
  await r.apply('team', {
    'muster.yaml': 'project: team\nunits:\n  team-app@: 1\n',
    'data/version': '1\n',
    'team-app@.service': `${service}Files=data:/srv/team-data\n${quota}`,
    'team-setup.service': `${job}[X-Fleet]\nOnce=yes\n${quota}`,
    ...(r.has('0.6.0') && {
      'team-db.service': `${service}Sticky=yes\nBackup=yearly\n${quota}StateDirectory=team-db\n`,
    }),
  });
}

async function applyComposeFile(r: Recording): Promise<void> {
  await serveImages(r.cluster.lab);
  await r.apply('wiki', {
    '.env': 'MODE=live\n',
    key: 'sample\n',
    'compose.yaml': `name: wiki
volumes: { data: }
secrets: { key: { file: key } }
services:
  db:
    image: ${registry}/web:1
    init: true
    restart: on-failure
    ports: ['5432']
    environment: [MODE]
    secrets: [key]
    volumes: [data:/data]
    x-muster: { MinReadySec: 0 }
  migrate:
    image: ${registry}/web:1
    command: [/bin/busybox, 'true']
    x-muster: { Once: yes }
`,
  });
}

/** This comes last, because the cordon keeps new units off the worker. */
async function changeSettings(r: Recording): Promise<void> {
  const commands: readonly (readonly [Release, string])[] = [
    ['0.1.0', `metadata set ${r.worker} tape=yes`],
    ['0.1.0', 'cluster set placement=pack'],
    ['late 0.1.0', 'updates set slots=1 zone=rack "window=Sat 02:00/4h Europe/Berlin"'],
    ['late 0.1.0', `cordon ${r.worker} --reason "new disk"`],
    ['0.2.0', 'token create deployer team-ci --project team'],
    ['0.2.0', 'notify set --unit page.service --format text'],
    // The firewall would close etcd's port to the recorder.
    [
      '0.5.0',
      `cluster set --yes firewall-allow=${r.cluster.at(1).address.replace(/\d+$/, '0/24')}`,
    ],
    ['0.4.0', 'cluster set --yes firewall=on'],
    ['0.5.0', 'env set home GREETING=hello'],
  ];
  for (const [since, command] of commands) if (r.has(since)) await r.sh(`musterctl ${command}`);
}
