import { clusterProblemsOf } from '@muster/control/problems/problems';
import { renderOsUpdates } from '@muster/control/updates/render-updates';
import { writeUpdateGroup } from '@muster/control/updates/write-group';
import { actOnPackageRollout } from '@muster/control/updates/write-packages';
import { writePackageSkips } from '@muster/control/updates/write-skips';
import type { PackageReport, PackageUpdates } from '@muster/core/model/package-updates';
import type { OsUpdatesBody, PackageAction, UpdateGroupPatch } from '@muster/protocol/bodies';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import type { PackageManager } from '@muster/updates/apt/apt';
import type { PerBootOsState } from '@muster/updates/os-state-reporter';
import { runSystemPart } from '../cluster/system-part.ts';
import { MemoryCluster } from './cluster.ts';
import type { MemoryMachine } from './cluster.ts';
import { FakeUndo } from './fake-undo.ts';

const log = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
};
const installMs = 20_000;
/** The list of failed units is this old when it arrives, so the agent can act in between. */
const listMs = 800;

/**
 * The package manager of one machine. A version says what it does: `2-failing` cannot be installed,
 * `2-offline` cuts the network, `2-closed` drops incoming connections, `2-no-dpkg` breaks the reports,
 * `2-no-ssh` fails the host's ssh.service, and `2-crashing` ends the instances of `app@` after 25 s.
 */
class FakeApt implements PackageManager {
  readonly installed = new Map([['app', '1']]);
  readonly held = new Set<string>();
  readonly undo: FakeUndo;
  /** While this is true, no new download ends. */
  isDownloadSlow = false;
  upgradeRefusal: string | undefined;
  readonly #cluster: PackageCluster;
  readonly #machine: MemoryMachine;
  /** The versions after the last freeze or installation. */
  #recorded = new Map<string, string>();
  #frozen: Pick<PackageReport, 'frozenAt' | 'plan' | 'upgrade'> | null = null;
  #run: { readonly endsAt: number; readonly bootId: string; isCut?: true } | null = null;

  constructor(cluster: PackageCluster, machine: MemoryMachine) {
    this.#cluster = cluster;
    this.#machine = machine;
    this.undo = new FakeUndo({
      clock: cluster.clock,
      bootId: () => machine.bootId,
      installed: this.installed,
      isInstalling: () => this.isBusy,
      onOrder: () => this.#checkDrained('undoes'),
    });
  }

  has(defect: string): boolean {
    return [...this.installed.values()].some((version) => version.endsWith(defect));
  }

  get isBusy(): boolean {
    return (
      this.#run !== null && !this.#run.isCut && this.#cluster.clock.monotonic() < this.#run.endsAt
    );
  }

  loseDownloads(): void {
    this.#frozen = null;
  }

  losePower(): void {
    if (this.#run === null || !this.isBusy) return;
    this.#run.isCut = true;
    this.undo.restore('interrupted');
  }

  async report(frozenAt: number, watched: readonly string[]): Promise<PackageReport | null> {
    if (this.has('-no-dpkg')) throw new Error('dpkg-query has failed');
    if (this.#frozen?.frozenAt !== frozenAt) return null;
    const versions = Object.fromEntries(
      [...this.installed].filter(([name]) => watched.includes(name)),
    );
    const reverted = watched.filter(
      (name) => (versions[name] ?? '') < (this.#recorded.get(name) ?? ''),
    );
    const common = {
      ...this.#frozen,
      keptBack: [],
      versions,
      ...(reverted.length > 0 && { reverted }),
    };
    if (common.upgrade?.refusal) return { ...common, plan: [], state: 'unavailable' };
    if (this.#run === null) return { ...common, state: 'ready' };
    if (this.isBusy) return { ...common, state: 'installing' };
    if (this.#run.isCut || this.has('-failing'))
      return { ...common, state: 'failed', error: 'dpkg' };
    return { ...common, state: this.#run.bootId === this.#machine.bootId ? 'installed' : 'booted' };
  }

  async freeze(
    frozenAt: number,
    _scope: string,
    { skipped = [], upgrade }: Pick<PackageUpdates, 'skipped' | 'upgrade'>,
  ): Promise<void> {
    if (this.isDownloadSlow) return;
    const isOnNext = this.installed.get('base-files') === '13';
    const archive = isOnNext || upgrade ? this.#cluster.nextRelease : this.#cluster.archive;
    const plan = [...this.installed].flatMap(([name, from]) => {
      const to = archive.get(name) ?? from;
      const isSkipped = skipped.some(({ source, version }) => source === name && version === to);
      return to === from || isSkipped ? [] : { name, from, to };
    });
    if (this.isBusy) this.#cluster.violations.push(`${this.#machine.id} has frozen during dpkg`);
    const codenames = { from: 'bookworm', to: 'trixie' };
    const refusal = this.upgradeRefusal && { refusal: this.upgradeRefusal };
    const details = { ...codenames, removals: [], vendorSources: [], neededBytes: 1, ...refusal };
    this.#frozen = { frozenAt, plan, ...(upgrade && !isOnNext && { upgrade: details }) };
    this.#run = null;
    this.#recorded = new Map(this.installed);
  }

  async install(_frozenAt: number, wrapper: readonly string[] = []): Promise<void> {
    if (wrapper.length > 0) return;
    const { clock, installers } = this.#cluster;
    const { id, bootId } = this.#machine;
    this.#run = { endsAt: clock.monotonic() + installMs, bootId };
    for (const { name, to } of this.#frozen?.plan ?? [])
      if (!this.held.has(name)) this.installed.set(name, to);
    this.#recorded = new Map(this.installed);
    installers.push(id);
    await this.#checkDrained('installs');
  }

  async #checkDrained(verb: string): Promise<void> {
    const { machines, violations } = this.#cluster;
    const movable = (await this.#machine.up()).filter((name) => name.startsWith('app@'));
    if (machines.length > 1 && movable.length > 0)
      violations.push(`${this.#machine.id} ${verb} undrained`);
  }

  async isInstalling(): Promise<boolean> {
    return this.isBusy;
  }
}

interface Host {
  readonly machine: MemoryMachine;
  readonly apt: FakeApt;
  readonly notes: { saved: PerBootOsState | null };
  stop: AbortController;
  wantsReboot: boolean;
  /** Since when each instance of `app@` has been active. */
  upSince: ReadonlyMap<string, number>;
}

/** A cluster in memory with the real leader, agents and installers, and a fake apt. */
export class PackageCluster extends MemoryCluster {
  readonly archive = new Map<string, string>();
  /** The archive of a release upgrade, and of machines that have its `base-files`. */
  readonly nextRelease = new Map([['base-files', '13']]);
  /** The machines that have begun an installation, in order. */
  readonly installers: string[] = [];
  readonly violations: string[] = [];
  readonly hosts: readonly Host[];
  crashAfterMs = 25_000;
  /** Selects further units that crash, as when their database is down. */
  alsoCrashes: (unit: string, machine: string) => boolean = () => false;
  /** Selects further connections between the machines' APIs that fail. */
  dropsProbe: (from: string, to: string) => boolean = () => false;
  /** The units of the host that have failed on every machine, whatever its packages. */
  failedOnHosts: readonly string[] = [];

  constructor(count: number) {
    super(count, { leasesExpire: true });
    this.hosts = this.machines.map((machine) => {
      const apt = new FakeApt(this, machine);
      const stop = new AbortController();
      return { machine, apt, stop, notes: { saved: null }, wantsReboot: false, upSince: new Map() };
    });
  }

  override async start(): Promise<void> {
    for (const host of this.hosts) await this.#startMusterd(host);
    await this.clock.advance(15_000);
  }

  override async stop(): Promise<void> {
    for (const { stop } of this.hosts) stop.abort();
    await super.stop();
  }

  host(id: string | undefined): Host {
    const found = this.hosts.find(({ machine }) => machine.id === id);
    if (found === undefined) throw new Error(`there is no machine ${id}`);
    return found;
  }

  /** Returns the ids of the machines that have this version of a package. */
  having(version: string, name = 'app'): string[] {
    return this.hosts.flatMap(({ machine, apt }) =>
      apt.installed.get(name) === version ? machine.id : [],
    );
  }

  /** Calls the API on a machine that has its network, and lets time pass for its retries. */
  async call<T>(
    request: (writer: Parameters<typeof writeUpdateGroup>[0]) => Promise<T>,
  ): Promise<T> {
    const { units } = this.#reachable().registry;
    const { signal } = new AbortController();
    const result = request({ units, clock: this.clock, origin: { by: 'test' }, signal });
    const settled = Promise.allSettled([result]);
    await this.clock.advance(500);
    while ((await Promise.race([settled, Promise.resolve(null)])) === null)
      await this.clock.advance(500);
    return result;
  }

  async set(patch: UpdateGroupPatch | null): Promise<void> {
    await this.call((writer) => writeUpdateGroup(writer, 'default', patch));
  }

  async act(action: PackageAction): Promise<void> {
    await this.call((writer) => actOnPackageRollout(writer, 'default', action));
  }

  skip(name: string, action: 'skip' | 'unskip' = 'skip') {
    return this.call((writer) =>
      writePackageSkips(writer, 'default', { action, packages: [name] }),
    );
  }

  async snapshot() {
    return (await this.call(({ units }) => units.cluster())).snapshot();
  }

  async updates(): Promise<OsUpdatesBody> {
    return renderOsUpdates(await this.snapshot(), createExplainer(), {
      at: this.clock.now(),
      members: null,
    });
  }

  async problems(): Promise<string[]> {
    const nothing = {
      copies: [],
      pending: [],
      absent: [],
      stuckRollouts: [],
      stuckRollingUpdates: [],
    };
    const snapshot = await this.snapshot();
    const found = clusterProblemsOf({
      ...nothing,
      snapshot,
      now: this.clock.now(),
      silentSince: null,
    });
    return found.map(({ code, why }) => `${code}: ${why}`);
  }

  async rollout() {
    return (await this.updates()).packageRollouts?.[0];
  }

  /** Lets time pass until `isDone`. @throws after 20 minutes */
  async until(isDone: () => boolean | Promise<boolean>): Promise<void> {
    const end = this.clock.monotonic() + 20 * 60_000;
    while (!(await isDone())) {
      if (this.clock.monotonic() > end)
        throw new Error(JSON.stringify(await this.updates(), null, 1));
      await this.run(1000);
    }
  }

  async untilStage(...stages: string[]): Promise<void> {
    await this.until(async () => stages.includes((await this.rollout())?.stage ?? ''));
  }

  async run(ms: number): Promise<void> {
    for (const end = this.clock.monotonic() + ms; this.clock.monotonic() < end;) {
      await this.clock.advance(1000);
      for (const host of this.hosts) await this.#behave(host);
    }
  }

  async restartMusterd(host: Host): Promise<void> {
    host.stop.abort();
    await host.machine.kill(4000);
    await this.#startMusterd(host);
  }

  async changeLeader(): Promise<void> {
    const { leader } = await this.snapshot();
    if (leader !== null) await this.restartMusterd(this.host(leader.machine));
  }

  async cutPower(host: Host): Promise<void> {
    host.apt.losePower();
    host.wantsReboot = false;
    host.stop.abort();
    await host.machine.kill(10_000);
    host.machine.reboot();
    await this.#startMusterd(host);
  }

  async #behave(host: Host): Promise<void> {
    const { machine, apt } = host;
    if (apt.has('-offline')) this.store.outage(true, machine.id);
    if (host.wantsReboot && apt.isBusy) this.violations.push(`${machine.id} reboots during dpkg`);
    if (host.wantsReboot || apt.undo.guard()) await this.cutPower(host);
    const now = this.clock.monotonic();
    const isCrashing = (name: string): boolean =>
      (apt.has('-crashing') && name.startsWith('app@')) || this.alsoCrashes(name, machine.id);
    const up = (await machine.up()).filter(isCrashing);
    const upSince = new Map(up.map((name) => [name, host.upSince.get(name) ?? now]));
    for (const [name, since] of upSince) {
      if (now - since < this.crashAfterMs) continue;
      machine.systemd.exit(name, 1);
      upSince.delete(name);
    }
    host.upSince = upSince;
  }

  #reachable(): MemoryMachine {
    return this.hosts.find(({ apt }) => !apt.has('-offline'))?.machine ?? this.machine(1);
  }

  async #probe(from: string, to: string): Promise<boolean> {
    const { apt, stop } = this.host(to);
    const isClosed = apt.has('-closed') || apt.has('-offline') || this.dropsProbe(from, to);
    if (isClosed) await this.clock.sleep(10_000, this.host(from).stop.signal);
    return !isClosed && !stop.signal.aborted;
  }

  async #failedUnits({ machine, apt, stop }: Host): Promise<string[]> {
    const units = await machine.systemd.listUnits();
    const failed = units.flatMap(({ name, activeState }) => (activeState === 'failed' ? name : []));
    if (failed.length > 0) await this.clock.sleep(listMs, stop.signal);
    return [...failed, ...this.failedOnHosts, ...(apt.has('-no-ssh') ? ['ssh.service'] : [])];
  }

  async #startMusterd(host: Host): Promise<void> {
    const { machine, apt, notes } = host;
    const probeApi = (url: string) => this.#probe(machine.id, new URL(url).hostname);
    const { facts, scheduler } = machine.overrides;
    machine.overrides = {
      ...machine.overrides,
      facts: { ...facts, apiUrl: `https://${machine.id}:7450` },
      scheduler: { ...scheduler, probeApi },
    };
    machine.start();
    if (apt.has('-offline')) this.store.outage(true, machine.id);
    await this.clock.advance(1);
    const { id, bootId, registry, systemd, agent } = machine;
    if (agent === undefined) throw new Error(`${id} has no agent`);
    host.stop = new AbortController();
    const reboot = async (): Promise<void> => void (host.wantsReboot = true);
    const parts = {
      registry,
      systemd,
      notes,
      reboot,
      log,
      clock: this.clock,
      clients: agent.leaving,
    };
    const failedUnits = () => this.#failedUnits(host);
    void runSystemPart(
      { ...parts, machine: { id, bootId, isServer: false }, apt, failedUnits },
      host.stop.signal,
    );
  }
}
