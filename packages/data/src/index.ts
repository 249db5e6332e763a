export {
  clientHelperFile,
  clientHelperName,
  helperFile,
  parseClientHelper,
} from './operations/helper-units.ts';
export {
  ContactLostError,
  LockRefusedError,
  MachineAbsentError,
  StepKilledError,
} from './operations/host.ts';
export type {
  DataCluster,
  DataOperationHost,
  DataScript,
  DataSteps,
  FailedStart,
  StoredUnitFile,
} from './operations/host.ts';
export { DataMove } from './operations/move.ts';
export { DataRestore } from './operations/restore.ts';
export {
  chooseSnapshot,
  isOwnSnapshot,
  matchSnapshot,
  parseSnapshots,
  summarizeSnapshots,
} from './operations/snapshots.ts';
export type { DataSnapshot } from './operations/snapshots.ts';
export { dataRestoreScript } from './scripts/restore-script.ts';
export { inheritedState, initialState } from './operations/state.ts';
export { DataStepRunner } from './operations/step-runner.ts';
export { resticScript } from './scripts/restic-script.ts';
export { sftpScript } from './scripts/sftp-script.ts';
