import { join } from 'node:path';
import { MachineNoteKeeper } from '@muster/agent/outages/note-keeper';
import { readMachineNotes } from '@muster/core/recovery/machine-notes';
import type { MachineRecordUpdater } from '@muster/host/config/running-config';
import { recordFile } from '@muster/host/state-files/state-file';
import { openCredentialFiles } from '@muster/provision/credentials/credential-files';
import type { DaemonContext } from './daemon-context.ts';

/**
 * Has to be called before this machine is registered, so that no leader sees it without its notes.
 * `musterctl leave` keeps their file, because the data of sticky units stay as well.
 */
export async function createNoteKeeper(
  { config, running, registry, env, clock, log }: DaemonContext,
  updateMachine: MachineRecordUpdater,
): Promise<MachineNoteKeeper> {
  const file = recordFile(join(config.state, 'notes.json'), readMachineNotes);
  const saved = await file.load().catch((err: unknown) => {
    log.warn({ err }, 'the notes of this machine are ignored');
    return null;
  });
  if (saved !== null) running.machine = { ...running.machine, notes: saved };
  return new MachineNoteKeeper({
    machine: running.machine.id,
    registry,
    saved,
    save: (notes) => file.save(notes),
    credentialFiles: openCredentialFiles(config, env),
    publish: (notes) => updateMachine({ notes }),
    clock,
    log: log.child({ component: 'agent' }),
  });
}
