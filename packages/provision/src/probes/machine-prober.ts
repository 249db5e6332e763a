import { BlockList, isIPv6 } from 'node:net';
import { networkInterfaces } from 'node:os';
import type { Prober, ProbeRequest, ProbeResult } from '@muster/core/interfaces/prober';
import type { ProbeFailure } from '@muster/core/model/check-state';
import { formatProcessExit } from '@muster/core/model/exit-status';
import { messageOf } from '@muster/core/runtime/errors';
import { expandSpecifiers } from '@muster/core/unit-file/unit-name';
import { CheckCommandRunner } from '@muster/systemd/commands/check-commands';
import type {
  CheckCommandOptions,
  CheckCommandResult,
} from '@muster/systemd/commands/check-commands';
import { ContainerHealthReader } from '@muster/systemd/podman/container-health';
import {
  describeProbe,
  outputExcerpt,
  probeService,
  timeoutMessage,
  truncateText,
} from './network-probe.ts';
import type { NetworkProbe } from './network-probe.ts';

interface MachineProberOptions extends CheckCommandOptions {
  /** Returns the address on which clients reach this machine, or null if it has none. */
  readonly address: () => string | null;
}

const addressesEveryMs = 5_000;

const maxQuestionLength = 80;

const containerFaults = {
  unhealthy: { code: 'container', answer: 'podman says unhealthy' },
  starting: { code: 'no-verdict', answer: 'it has not passed yet' },
  unchecked: { code: 'no-verdict', answer: 'the container has none' },
  absent: { code: 'no-verdict', answer: 'podman does not list the container' },
};

/** Runs the health checks of this machine's units: commands, podman's checks, HTTP and TCP. */
export class UnitHealthProber implements Prober {
  readonly #options: MachineProberOptions;
  readonly #commands: CheckCommandRunner;
  readonly #containers: ContainerHealthReader;
  #own = new BlockList();
  #ownReadAt = -Infinity;

  constructor(options: MachineProberOptions) {
    this.#options = options;
    this.#commands = new CheckCommandRunner(options);
    this.#containers = new ContainerHealthReader(options.env);
    this.#commands.removeLeftovers();
  }

  async probe(request: ProbeRequest, signal: AbortSignal): Promise<ProbeResult> {
    const { probe } = request;
    try {
      if (probe.type === 'exec') return await this.#run(request, probe.command, signal);
      if (probe.type === 'container') return await this.#askPodman(request);
      return await this.#connect(probe, request, signal);
    } catch (error) {
      return { type: 'void', reason: messageOf(error) };
    }
  }

  async close(): Promise<void> {
    this.#containers.close();
    await this.#commands.close();
  }

  async #run(request: ProbeRequest, command: string, signal: AbortSignal): Promise<ProbeResult> {
    const end = await this.#commands.run({ ...request, command }, signal);
    if (end.type === 'exited' && end.exit.code === 'exited' && end.exit.status === 0)
      return { type: 'passed' };
    const question = truncateText(expandSpecifiers(command, request.unit), maxQuestionLength);
    const fault = { question, ...answerOf(end, request.timeoutMs) };
    const excerpt = outputExcerpt(end.output);
    return { type: 'failed', fault, ...(excerpt === '' ? {} : { excerpt }) };
  }

  async #askPodman({ unit, text }: ProbeRequest): Promise<ProbeResult> {
    const verdict = await this.#containers.verdictOn(unit, text);
    if (verdict === 'healthy') return { type: 'passed' };
    return { type: 'failed', fault: { question: 'HealthCmd=', ...containerFaults[verdict] } };
  }

  async #connect(
    probe: NetworkProbe,
    { timeoutMs, route }: ProbeRequest,
    signal: AbortSignal,
  ): Promise<ProbeResult> {
    const published = this.#options.address();
    // Behind NAT the published address belongs to a router, so loopback is probed instead.
    const usual = published !== null && this.#isOwn(published) ? published : '127.0.0.1';
    const named = probe.address;
    const address = named === '::' ? '::1' : (named ?? usual);
    if (this.#isOwn(address)) return probeService(probe, { address, timeoutMs, route }, signal);
    const question = describeProbe(probe, address);
    const answer = 'that is no address of this machine';
    return { type: 'failed', fault: { code: 'connection', question, answer } };
  }

  #isOwn(address: string): boolean {
    const now = this.#options.clock.monotonic();
    if (now - this.#ownReadAt >= addressesEveryMs) {
      const own = new BlockList();
      own.addSubnet('127.0.0.0', 8);
      for (const each of Object.values(networkInterfaces()).flatMap((all) => all ?? []))
        own.addAddress(each.address, familyOf(each.address));
      this.#own = own;
      this.#ownReadAt = now;
    }
    return this.#own.check(address.replace(/%.*/, ''), familyOf(address));
  }
}

function answerOf(end: CheckCommandResult, timeoutMs: number): Omit<ProbeFailure, 'question'> {
  if (end.type === 'timeout') return { code: 'timeout', answer: timeoutMessage(timeoutMs) };
  const answer =
    end.type === 'exited' ? formatProcessExit(end.exit) : `systemd cannot run it (${end.reason})`;
  return { code: 'exit', answer };
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIPv6(address) ? 'ipv6' : 'ipv4';
}
