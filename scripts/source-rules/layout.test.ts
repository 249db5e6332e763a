import { dirname, join } from 'node:path';
import { productSources } from './sources.ts';

/**
 * The folders of each package's `src`. A folder imports only from folders before it in the list.
 * Files directly in `src` may import from all folders. A new folder needs a place here.
 */
const order: Readonly<Record<string, string>> = {
  core: 'runtime text model unit-file quadlet files recovery interfaces options confinement lint unit-facts data routes updates status names projects acceptance',
  registry: 'store etcd memory records view history presence features leader members',
  systemd: 'programs dbus files lease-guard commands fake manager podman host runs analyze',
  agent: 'decide credentials prepare act checks report outages',
  scheduler:
    'collections hosts constraints model selection placement moves rolling-updates turns surge liveness rollouts reboots os-packages addresses routes timers files restores planner explain leader',
  protocol: 'schemas',
  files: 'stream disk store sources',
  builds: '',
  'cluster-backup': '',
  control:
    'common access render limits firewall routes credentials files rolling-updates units projects previews machines use updates backups runs builds data cluster problems',
  api: 'http v1 lists access listen names timers limits firewall encryption routes credentials files rolling-updates units projects machines use updates servers backups restores runs builds data local cluster problems notify inspect journals events fleet',
  host: 'runtime config state-files machine',
  provision: 'names credentials caches files probes',
  network: 'nftables isolation firewall encryption trial',
  data: 'scripts operations machine',
  ingress: 'haproxy proxy certificates',
  servers: 'dev-etcd members health maintenance backups notices',
  membership: 'setup address join restore',
  daemon: 'service-manager presence reload',
  'project-files': 'disk directory environments compose dockerfile',
  'cli-base': 'args output connection progress',
  artifacts: 'files environments compose builds file-changes',
  'new-project': '',
  deploy: 'projects sync',
  setup: '',
  cli: 'help units runs data-operations updates servers backups lists web completion commands/units commands/machines commands/projects commands/access commands/servers commands',
  web: 'model live parts views',
};

/** Returns the folder of PACKAGE/PATH within its package: '' for a file directly in `src`. */
const folderOf = (name: string): string => dirname(name).split('/').slice(1).join('/');

test.each(Object.keys(order))('the folders of %s import in one direction', (packageName) => {
  const folders = [...(order[packageName] ?? '').split(' ').filter((folder) => folder !== ''), ''];
  const wrong = productSources
    .filter((source) => source.packageName === packageName)
    .flatMap(({ name, text }) => {
      const own = folders.indexOf(folderOf(name));
      if (own < 0) return [`${name} is in a folder without a place in this list`];
      return [...text.matchAll(/^(?:import|export|\}).* from '(\.[^']+)';/gm)]
        .map(([, target = '']) => folderOf(join(dirname(name), target)))
        .filter((folder) => folders.indexOf(folder) > own)
        .map((folder) => `${name} imports from ${folder || 'src'}`);
    });
  expect(wrong).toEqual([]);
});
