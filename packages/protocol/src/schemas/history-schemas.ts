import * as Type from '@sinclair/typebox';
import {
  namedObject,
  nullable,
  nullableNumber,
  nullableString,
  objectList,
  optionalString,
  uint,
} from './schema.ts';
import { usageResponse } from './use-schemas.ts';

/** The schemas for the facts that each machine keeps by itself, outside of etcd. */

const series = (what: string) =>
  Type.Array(nullable(Type.Number({ minimum: 0 })), {
    description: `${what} in each interval, oldest first. null: nothing was measured.`,
  });

export const localHistoryQuery = Type.Object({
  until: Type.Optional(
    Type.String({
      description: 'A time in the last interval, in ms since the epoch. The default is now.',
      pattern: '^\\d{1,15}$',
      fault: () => 'must be a time in ms since the epoch',
    }),
  ),
  project: optionalString("This project's units, instead of the whole machine."),
});

export const localHistoryResponse = Type.Object({
  isComplete: Type.Array(Type.Boolean(), {
    description: 'For each interval: whether all machines have samples of it.',
  }),
  cpus: series('The mean number of busy CPUs'),
  memoryBytes: series('The mean memory'),
  disks: objectList('The local file systems of a machine. A project has none.', {
    path: Type.String(),
    sizeBytes: Type.Number(),
    usedBytes: series('The used space'),
  }),
});

export const usageHistoryResponse = namedObject('UseHistory', {
  since: Type.Number({ description: 'When the first interval begins, in ms since the epoch.' }),
  intervalMs: uint(),
  ...localHistoryResponse.properties,
  missing: usageResponse.properties.missing,
});

export const localDetailsResponse = namedObject('MachineDetails', {
  system: nullableString('`PRETTY_NAME` of os-release(5).'),
  upgradedAt: nullableNumber("The last upgrade in dpkg's two newest logs, in ms since the epoch."),
  backups: objectList('The units with `Backup=` that this machine has backed up or verified.', {
    unit: Type.String(),
    bytes: nullableNumber('The size of the files in its latest snapshot, before compression.'),
    verifiedAt: nullableNumber('When the repository last passed a check, in ms since the epoch.'),
  }),
});

export const machineDetailsResponse = Type.Object({
  details: nullable(localDetailsResponse, { description: 'null: `missing` has the reason.' }),
  missing: usageResponse.properties.missing,
});
