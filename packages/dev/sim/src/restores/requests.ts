import type { UnitWrite } from '@muster/core/interfaces/unit-registry';
import { bumpRestartCounter } from '@muster/core/model/restart-counters';
import type { DesiredState, Unit } from '@muster/core/model/unit';
import { hashUnitFile, parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import type { Random } from '../random.ts';
import type { RestoredCluster } from './restored-cluster.ts';

export const boundUnit = 'lock.service';
export const globalUnit = 'log.service';
const instances = ['web@1.service', 'web@2.service'];

/** unit → the lines of its file that all its versions have */
const options: Readonly<Record<string, string>> = {
  'a.service': '',
  'b.service': 'Restart=always\n[X-Fleet]\nPorts=80',
  'key.service': 'LoadCredential=key',
  'db.service': '[X-Fleet]\nSticky=yes',
  [boundUnit]: '[X-Fleet]\nOnPartition=stop',
  [globalUnit]: '[X-Fleet]\nGlobal=true',
  ...Object.fromEntries(instances.map((name) => [name, '[X-Fleet]\nMinReadySec=2'])),
};

export const unitNames = Object.keys(options);

const weights = { launch: 8, load: 2, unload: 1, destroy: 2, restart: 2, roll: 2, rotate: 1 };

/** Makes a random request through `m1`, as the API would. @returns a line for the trace */
export async function makeRequest(cluster: RestoredCluster, random: Random): Promise<string> {
  const { units } = cluster.machine(1).registry;
  const type = random.weighted(weights);
  const origin = { by: 'sim' };
  if (type === 'rotate') {
    await cluster.setCredential('key', String(random.below(1000)));
    return 'a new credential';
  }
  const names = type === 'roll' ? instances : [random.pick(unitNames)];
  const version = 1 + random.below(3);
  const stored = await units.units(names);
  const writes = names.map((name): UnitWrite => {
    const before = stored.get(name)?.unit;
    const expect = before?.modRevision ?? 0;
    if (type === 'destroy') return { name, expect, set: null };
    const parsed = parseUnitFile(`[Service]\nExecStart=/bin/app ${version}\n${options[name]}\n`);
    const file = { hash: hashUnitFile(parsed), file: serializeUnitFile(parsed) };
    const desiredState = type === 'load' ? 'loaded' : type === 'unload' ? 'inactive' : 'launched';
    const isRolling = type === 'roll' && before?.desiredState === 'launched';
    const rolling = isRolling ? { rolling: { id: String(cluster.store.revision) } } : {};
    const counts = countsAfter(before, desiredState, type === 'restart');
    return { name, expect, set: { ...file, desiredState, ...counts, ...rolling, origin } };
  });
  await units.write(writes);
  return `${type} ${names.join(' ')}, version ${version}`;
}

function countsAfter(
  before: Unit | undefined,
  desiredState: DesiredState,
  isRestart: boolean,
): { restarts: number } {
  if (before === undefined) return { restarts: 0 };
  const isStop = before.desiredState === 'launched' && desiredState !== 'launched';
  return isStop || isRestart ? bumpRestartCounter(before) : { restarts: before.restarts };
}
