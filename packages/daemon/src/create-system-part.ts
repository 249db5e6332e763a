import { existsSync } from 'node:fs';
import { release } from 'node:os';
import type { Systemd } from '@muster/core';
import { untilAborted } from '@muster/core';
import type { Registry } from '@muster/registry';
import { BusHostSystem } from '@muster/systemd';
import type { MachineRunner } from '@muster/systemd';
import {
  bootNotesFile,
  localMembers,
  readOsVersion,
  rebootRequiredFile,
  runShellCommand,
  SystemLoop,
  SystemState,
} from '@muster/updates';
import type { CommandEnd, RebooterOptions } from '@muster/updates';
import type { DaemonParts } from './daemon-parts.ts';
import type { RunningConfig } from './reload/reload.ts';

/** The part of musterd that reports on the operating system and reboots it. */
export interface SystemPart {
  /** Never rejects. */
  readonly run: (signal: AbortSignal) => Promise<void>;
}

const commandLimitMs = { needed: 30_000, reboot: 10 * 60_000 };

/**
 * Has to resolve before the machine registers.
 * @returns null with a user manager, whose musterd is not in charge of the machine
 */
export async function createSystemPart(
  { clock, env, log: rootLog }: DaemonParts,
  {
    registry,
    running,
    systemd,
    runner,
    clients,
  }: {
    registry: Registry;
    running: RunningConfig;
    systemd: Systemd;
    runner: MachineRunner;
    clients: RebooterOptions['clients'];
  },
): Promise<SystemPart | null> {
  if (running.config.agent.manager === 'user') return null;
  const log = rootLog.child({ component: 'updates' });
  const state = new SystemState({
    bootId: running.machine.bootId,
    kernel: release(),
    file: bootNotesFile(running.config.runtime),
    readVersion: readOsVersion,
    reporter: registry.presence.system,
    log,
  });
  await state.restore();
  runner.refuseWhile(() => state.notes.goesDown);
  const runCommand = (key: 'needed' | 'reboot'): Promise<CommandEnd> | null => {
    const command = running.config.updates[key];
    return command === null ? null : runShellCommand(command, commandLimitMs[key], env);
  };
  const run = async (signal: AbortSignal): Promise<void> => {
    const host = new BusHostSystem({ env, clock, log });
    const loop = new SystemLoop({
      state,
      host,
      systemd,
      agent: registry.agent,
      clients,
      runs: () => runner.blockers(),
      maintenance: () => registry.maintenance(),
      localMembers: async () =>
        localMembers(await registry.members.locate(), running.machine.address),
      hasFile: () => existsSync(rebootRequiredFile),
      askCommand: () => runCommand('needed'),
      rebootCommand: () => runCommand('reboot'),
      clock,
      log,
    });
    // The command that reboots may wait for the shutdown, which waits for musterd.
    await Promise.race([loop.run(signal), untilAborted(signal)]);
    await host.close();
  };
  return { run };
}
