export type { BusObserver } from './dbus/bus.ts';
export { CheckCommandRunner } from './commands/check-commands.ts';
export type { CheckCommandOptions, CheckCommandResult } from './commands/check-commands.ts';
export { LocalExecRunner, removeAllExecs } from './runs/machine-runner.ts';
export { FakeSystemd } from './fake/fake.ts';
export { openInspector } from './manager/inspector.ts';
export { defaultUnitDirectory } from './files/locations.ts';
export { openSystemd } from './manager/manager.ts';
export type { ManagerKind } from './files/locations.ts';
export { readCpuAndMemory, UsageMeter } from './manager/use-meter.ts';
export { MemoryCheckpointStore } from './fake/memory-checkpoint-store.ts';
export { FileCheckpointStore } from './manager/checkpoint-store.ts';
export { BusOsRebootServices } from './host/host-system.ts';
export type { OsRebootServices, LogindInhibitor } from './host/host-system.ts';
export { findReplacedFile, systemUnitCgroups } from './host/replaced-files.ts';
export type { ReplacedFile } from './host/replaced-files.ts';
export {
  findHostDirectoryConflict,
  findLeftoverDirectory,
  findUnitWithProjectPrefix,
} from './files/host-clashes.ts';
export { openAutoPortFiles } from './files/port-files.ts';
export { readManagedUnitFile } from './files/unit-files.ts';
export { matchesUnitFileHash } from './files/generated-text.ts';
export { createBundleMountHost } from './host/local-unit-host.ts';
export { podmanVersionReader } from './podman/generator.ts';
export { ContainerHealthReader } from './podman/container-health.ts';
export { Podman } from './podman/podman.ts';
export { PodmanSecretLinks } from './podman/secret-links.ts';
export { FakeContainers } from './fake/fake-containers.ts';
export { MemoryPortStore } from './fake/fake-ports.ts';
export { FakeProber } from './fake/fake-prober.ts';
export { QueuedLinter } from './analyze/queued-linter.ts';
export { CannotWriteError } from './files/replace-file.ts';
export { runProgram, startProgram } from './programs/run-program.ts';
export type { ProgramResult } from './programs/run-program.ts';
export { dumpServiceText } from './runs/dump-service.ts';
