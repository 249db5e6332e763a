import { join } from 'node:path';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { SampleMachine } from '@muster/lab/samples/sample';
import { FileCheckpointStore } from '@muster/systemd/manager/checkpoint-store';
import { planUnitTask } from '../../../../../agent/src/decide/plan.ts';
import type { UnitTask } from '../../../../../agent/src/decide/unit-task.ts';
import { EtcdIdentityFile } from '../../../../../host/src/state-files/store-identity-file.ts';
import { silentLog } from '../../../../../registry/src/fake-registry.ts';
import { readRunMark } from '../../../../../systemd/src/files/run-marks.ts';
import { ManagedUnitFiles } from '../../../../../systemd/src/files/unit-files.ts';
import { writeToNewDirectory } from './sample-store.ts';

/**
 * Returns what the agent of this checkout plans when it replaces that of the release. It finds the
 * files of that agent, and the units in the states that it has reported.
 */
export async function planAgentTasks(
  { id, state, runtime, unitFiles }: SampleMachine,
  { machines, assignments, states }: ClusterSnapshot,
): Promise<UnitTask[]> {
  const bootId = machines.get(id)?.bootId ?? '';
  const run = writeToNewDirectory(runtime);
  const directory = join(run, 'units');
  const checkpoints = await new FileCheckpointStore({ directory, bootId, log: silentLog() }).load();
  const files = new ManagedUnitFiles(writeToNewDirectory(unitFiles), '/run/muster');
  files.prepare();
  const hashes = files.list();
  const known = await new EtcdIdentityFile(writeToNewDirectory(state)).load();
  const facts = {
    bootId,
    isStopping: false,
    isLeaseValid: true,
    acceptedAt: known?.acceptedAt,
    fenced: new Set<string>(),
    mustStayUp: () => false,
  };
  const assigned = [...assignments].flatMap(([unit, each]) => (each.has(id) ? [unit] : []));
  return [...new Set([...assigned, ...checkpoints.keys(), ...hashes.keys()])].flatMap((unit) => {
    const reported = states.get(unit)?.get(id);
    const input = {
      unit,
      assignment: assignments.get(unit)?.get(id) ?? null,
      checkpoint: checkpoints.get(unit) ?? null,
      fileHash: hashes.get(unit) ?? null,
      loaded: reported === undefined ? null : { ...reported, name: unit, job: null },
      mark: readRunMark(run, unit),
    };
    return planUnitTask(input, facts) ?? [];
  });
}
