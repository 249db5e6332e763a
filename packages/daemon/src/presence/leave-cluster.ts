import { readFileSync } from 'node:fs';
import type { Agent } from '@muster/agent/agent';
import { waitForUnitsAtShutdown } from '@muster/agent/outages/machine-shutdown';
import type { ShutdownWaitResult } from '@muster/agent/outages/machine-shutdown';
import type { CheckpointStore } from '@muster/core/interfaces/local-state';
import type { Systemd } from '@muster/core/interfaces/systemd';
import type { Clock } from '@muster/core/runtime/clock';
import { messageOf } from '@muster/core/runtime/errors';
import type { Log } from '@muster/core/runtime/log';
import { runPeriodically } from '@muster/core/runtime/periodic';
import { isDown } from '@muster/core/status/activity';
import type { Config } from '@muster/host/config/config-model';
import { readMembership } from '@muster/host/config/membership';
import type { Registry } from '@muster/registry/registry';
import type { StopDeadline } from '../service-manager/stop-deadline.ts';

interface Leaving {
  readonly agent: Pick<Agent, 'report' | 'unitsUp'>;
  readonly checkpoints: Pick<CheckpointStore, 'remove'>;
  readonly systemd: Systemd;
  readonly registry: Registry;
  readonly config: Config;
  readonly log: Log;
}

/**
 * How long musterd keeps asking systemd whether the machine is shutting down. Without a response it
 * assumes that only musterd is being stopped. A systemd that is busy with a shutdown was seen to
 * take 2 s. The shorter timeout applies if calls fail at once, as when the message bus is gone.
 */
const responseTimeoutMs = { slow: 15_000, refused: 3_000 };
const extendEveryMs = 1_000;

interface Clocks {
  readonly clock: Clock;
  readonly stopDeadline: Pick<StopDeadline, 'extend'>;
}

/**
 * Called when musterd is told to stop. If the machine is shutting down, this waits until its units
 * have stopped. Meanwhile the agent reports their states, and the lease keeps the leader from
 * starting them elsewhere.
 * @returns `cancelled` if the shutdown was cancelled, or if only musterd is being stopped
 */
export async function waitForUnitsOnShutdown(
  parts: Clocks,
  leaving: Leaving,
): Promise<ShutdownWaitResult> {
  // With --dev, etcd stops together with musterd, so no other machine can take over the units.
  if (leaving.config.dev) return 'cancelled';
  // After `poweroff --force`, PID 1 kills all processes and answers no more requests.
  if (readFileSync('/proc/1/comm', 'utf8').startsWith('systemd-shutdow')) return 'unknown';
  const activeBefore = leaving.agent.unitsUp();
  const controller = new AbortController();
  const status = { text: 'Stopping; systemd has not said yet whether the machine shuts down' };
  void keepExtending(parts, status, controller.signal);
  try {
    if (!(await isShuttingDown(parts, leaving.systemd))) return 'cancelled';
    const { systemd, registry, log } = leaving;
    log.info({}, 'the machine shuts down: its units end first');
    void registry.presence.announceShutdown();
    const onWait = ({ length }: readonly string[]): void => {
      status.text = `The machine shuts down: ${length} of its units are still up`;
    };
    const end = await waitForUnitsAtShutdown({ systemd, clock: parts.clock, log, onWait });
    await removeEndedCheckpoints(activeBefore, leaving);
    parts.stopDeadline.extend('The machine shuts down: its units are handed over');
    return end;
  } finally {
    controller.abort();
  }
}

/**
 * Called when musterd is told to stop. During `musterctl leave`, which stops the remaining units
 * next, this waits until clients are no longer sent to them. Never rejects.
 */
export async function waitForClientsOnLeave(
  { clock, stopDeadline }: Clocks,
  clients: Pick<Agent['leaving'], 'mayGoDown'>,
  config: Pick<Config, 'state'>,
): Promise<void> {
  const membership = await readMembership(config.state);
  if (typeof membership === 'string' || membership?.leaving === undefined) return;
  const never = new AbortController().signal;
  while (!clients.mayGoDown()) {
    stopDeadline.extend('The machine leaves the cluster: its units wait for their clients');
    await clock.sleep(extendEveryMs, never);
  }
}

/** Keeps extending the stop timeout, so that systemd does not kill musterd while it waits. */
async function keepExtending(
  { clock, stopDeadline }: Clocks,
  status: { readonly text: string },
  signal: AbortSignal,
): Promise<void> {
  const period = { clock, everyMs: extendEveryMs, firstAfterMs: extendEveryMs, signal };
  await runPeriodically(period, () => stopDeadline.extend(status.text));
}

/**
 * Retries until systemd responds or the timeout passes. Assuming "no" too early would keep the
 * units of this machine down for the whole `agent.away`.
 */
async function isShuttingDown({ clock }: Clocks, systemd: Systemd): Promise<boolean> {
  const never = new AbortController().signal;
  const began = clock.monotonic();
  for (;;) {
    const askedAt = clock.monotonic();
    const answer = await systemd.isStopping().catch(() => null);
    if (answer !== null) return answer;
    const now = clock.monotonic();
    const timeoutMs =
      now - askedAt > extendEveryMs ? responseTimeoutMs.slow : responseTimeoutMs.refused;
    if (now - began > timeoutMs) return false;
    await clock.sleep(200, never);
  }
}

/**
 * Removes the checkpoints of units that the shutdown has ended. Otherwise the next musterd would
 * not start them if the boot id stays the same. This happens after a cancelled shutdown, and after
 * a soft reboot that systemd does not count.
 */
async function removeEndedCheckpoints(
  activeBefore: readonly string[],
  { checkpoints, systemd, log }: Pick<Leaving, 'checkpoints' | 'systemd' | 'log'>,
): Promise<void> {
  try {
    const listed = await systemd.listUnits();
    const active = new Set(listed.filter((unit) => !isDown(unit)).map(({ name }) => name));
    for (const unit of activeBefore) if (!active.has(unit)) await checkpoints.remove(unit);
  } catch (err) {
    log.warn(
      { err },
      'units that the shutdown has stopped may stay down if the machine does not reboot',
    );
  }
}

/** Tells the cluster whether the units run on or have ended. Never rejects. */
export async function announceDaemonStop(
  { agent, registry, config, log }: Leaving,
  end: ShutdownWaitResult,
): Promise<void> {
  // Units may still be running, so announce nothing. The leader moves them when the lease expires.
  if (registry.agent.session() === null || end === 'unknown') return;
  try {
    if (end === 'cancelled') return await registry.presence.park(config.agent.awaySeconds);
    // The message bus may be gone already. The handover below does not need it.
    await agent.report().catch((err: unknown) => {
      log.debug({ err }, 'cannot report how the last units have ended');
    });
    await registry.presence.handOver();
    log.info({}, 'all units have ended here and may be started elsewhere');
  } catch (err) {
    // Log only the message, because lines with this error are muted during an outage of etcd.
    const reason = messageOf(err);
    log.warn(
      { reason },
      end === 'cancelled'
        ? 'could not tell the cluster that the units here run on: if musterd stays down, they also start elsewhere'
        : 'could not tell the cluster that the units here have ended: they start elsewhere when the lease has expired',
    );
  }
}
