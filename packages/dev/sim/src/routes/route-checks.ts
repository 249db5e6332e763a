import { backendNameOf } from '@muster/ingress/haproxy/tables';
import { serversOf } from './haproxy.ts';
import type { Worker } from './haproxy.ts';
import type { RoutesScene } from './scene.ts';
import type { StopChecker } from './stop-checker.ts';
import { contestedHost, projectOf, proxyUnit, routesIn, shopHost } from './units.ts';

/**
 * X3: each unit that names the contested host belongs to its owner. A destroyed unit frees the host at
 * once, so its address may outlast its ownership, but it never serves beside a copy of the next owner.
 */
export function checkOwner({ records, report }: RoutesScene): void {
  const { project } = records.fields(`route/${contestedHost}`);
  for (const unit of records.names('unit')) {
    if (records.textAt(`unit/${unit}`).includes(contestedHost) && projectOf(unit) !== project)
      report(
        'X3',
        [unit, contestedHost],
        `${unit} has ${contestedHost}, whose project is ${project}`,
      );
  }
  const serving = records.names('address').flatMap((name) => {
    const { routes = [], isUp = false, isFailing = false } = records.fields(`address/${name}`);
    const serves = (isUp || isFailing) && routes.some(({ host }) => host === contestedHost);
    return serves ? name.split('/', 1) : [];
  });
  if (new Set(serving.map(projectOf)).size > 1)
    report('X3', [...serving, contestedHost], `${serving.join(' and ')} serve ${contestedHost}`);
}

/** X2: a reload changes more than tables, and no loss of copies takes a route away. */
export function checkReload(
  { report, count }: RoutesScene,
  id: string,
  [old, next]: readonly [Worker, Worker],
): void {
  const backend = backendNameOf(`${shopHost}/`);
  count('reloads');
  if (old.frame === next.frame) report('X2', [id], `${id} reloads for nothing but its tables`);
  if (old.backends.has(backend) && !next.backends.has(backend))
    report('X2', [shopHost], `${id} reloads without ${shopHost}`);
}

/** X2: returns how a table differs from the programs that really serve, or null. */
export function tableFault(scene: RoutesScene, runs: StopChecker['runs']): string | null {
  const { sites, records } = scene;
  const wanted = wantedTables(scene, runs);
  for (const { id, haproxy } of sites) {
    if (!records.order(id, proxyUnit).isToRun) continue;
    const places = { HAProxy: haproxy.worker, 'the file': haproxy.read() };
    for (const [place, worker] of Object.entries(places)) {
      if (worker === null || worker.isLeaving) return `${place} of ${id} is not ready`;
      for (const backend of new Set([...wanted.keys(), ...worker.backends.keys()])) {
        const [has, needs] = [
          serversOf(worker, backend).join(),
          wanted.get(backend)?.sort().join() ?? '',
        ];
        if (has !== needs) return `${place} of ${id} has [${has}] for ${backend}, not [${needs}]`;
      }
    }
  }
  return null;
}

function wantedTables({ records }: RoutesScene, runs: StopChecker['runs']): Map<string, string[]> {
  /** The servers of each backend, from the last resort to the first choice. */
  const ranks = Array.from({ length: 4 }, () => new Map<string, string[]>());
  for (const { site, unit, port } of runs) {
    const passes = site.prober.answerOf(unit) === 'passes';
    // Only musterd knows whether it has seen the short time in which such a program passed.
    const hasPassed =
      site.machine.systemd.peek(unit)?.startedWith.includes('HEALTH=until') === true &&
      records.fields(`address/${unit}/${site.id}`).isFailing === true;
    if (!passes && !hasPassed) continue;
    const { isStandby } = records.fields(`address/${unit}/${site.id}`);
    const tables = ranks[(passes ? 2 : 0) + (isStandby ? 0 : 1)];
    for (const backend of routesIn(records.textAt(`state/${site.id}/${unit}`)).map(backendNameOf))
      tables?.set(backend, [...(tables.get(backend) ?? []), `${site.ip}:${port}`]);
  }
  return new Map(ranks.flatMap((tables) => [...tables]));
}
