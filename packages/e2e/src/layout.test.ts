import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';

const packages = resolve(__dirname, '../..');

/**
 * The folders of each package's `src`. A folder imports only from folders before it in the list.
 * Files directly in `src` may import from all folders. A new folder needs a place here.
 */
const order: Readonly<Record<string, string>> = {
  core: 'runtime text model unit-file quadlet files recovery interfaces options confinement lint unit-facts routes status names projects acceptance updates',
  registry: 'store etcd memory records view history presence discovery leader members',
  systemd: 'dbus files lease-guard commands fake manager podman host runs analyze',
  agent: 'decide credentials prepare act checks report outages',
  scheduler:
    'collections hosts constraints model selection placement moves changes turns liveness rollouts reboots addresses routes timers files restores planner explain leader',
  protocol: 'schemas',
  files: 'stream disk store',
  backup: '',
  api: 'http v1 lists access listen render names timers limits routes credentials files changes units projects machines use updates servers backups restores runs local cluster causes notify inspect journals events about fleet',
  daemon:
    'runtime config state-files telemetry service-manager presence machine names credentials proxy certificates notify files updates probes reload dev-etcd servers health maintenance backups notices setup address join restore',
  cli: 'args directory output connection help progress files file-changes units runs projects sync updates servers backups lists web completion commands/units commands/machines commands/projects commands/access commands/servers commands',
  web: 'model live parts views',
};

/** Tests and their helpers may import from everywhere. */
const forTests = ['testing', 'contract'];

interface Source {
  /** Relative to the package's `src`; '' for files directly in it. */
  readonly folder: string;
  readonly path: string;
}

function sourcesOf(name: string): Source[] {
  const src = join(packages, name, 'src');
  return readdirSync(src, { recursive: true, encoding: 'utf8' })
    .filter((path) => /\.tsx?$/.test(path) && !path.endsWith('.test.ts'))
    .map((path) => ({ folder: dirname(path).replace(/^\.$/, ''), path: join(src, path) }))
    .filter(({ folder }) => !forTests.includes(folder));
}

/** Returns the folders of the same package from which a file imports, also only for types. */
function importsOf({ path }: Source, name: string): string[] {
  const imports = readFileSync(path, 'utf8').matchAll(
    /^(?:import|export|\}).* from '(\.[^']+)';/gm,
  );
  return [...imports].map(([, target = '']) =>
    dirname(relative(join(packages, name, 'src'), resolve(dirname(path), target))).replace(
      /^\.$/,
      '',
    ),
  );
}

test.each(Object.keys(order))('the folders of %s import in one direction', (name) => {
  const folders = [...(order[name] ?? '').split(' ').filter((folder) => folder !== ''), ''];
  const wrong = sourcesOf(name).flatMap((source) => {
    const own = folders.indexOf(source.folder);
    if (own < 0) return [`${source.path} is in a folder without a place in this list`];
    return importsOf(source, name)
      .filter((folder) => folder !== source.folder && !(folders.indexOf(folder) < own))
      .map((folder) => `${relative(packages, source.path)} imports from ${folder || 'src'}`);
  });
  expect(wrong).toEqual([]);
});
