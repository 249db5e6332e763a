import { credentialFetcherForEtcd } from '@muster/agent/credentials/local-credentials';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { CertificateController } from '@muster/ingress/certificates/certificate-controller';
import type { CertificateIssuers } from '@muster/ingress/certificates/issuers';
import { ProxyController } from '@muster/ingress/proxy/proxy-controller';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import { eventKey } from '@muster/registry/store/store';
import type { KeyEvent } from '@muster/registry/store/store';
import { MemoryPortStore } from '@muster/systemd/fake/fake-ports';
import { FakeProber } from '@muster/systemd/fake/fake-prober';
import { MemoryCredentialFiles } from '../in-memory/credential-files.ts';
import type { MusterdParts } from '../in-memory/musterd.ts';
import type { Violation } from '../checks/invariants.ts';
import { SimEtcd } from '../cluster/etcd.ts';
import { SimMachine } from '../cluster/machine.ts';
import type { SimMachineOptions } from '../cluster/machine.ts';
import { Network } from '../cluster/network.ts';
import { ofProcess } from '../cluster/process.ts';
import { Records } from '../files/records.ts';
import { Random } from '../random.ts';
import type { Outcome, SimulationOptions } from '../run.ts';
import type { Revert } from '../scene.ts';
import { firstRouteOnlySeed } from '../specs.ts';
import { Trace } from '../trace.ts';
import { CountingAuthority } from './authority.ts';
import { BlueGreenChecker } from './blue-green-checker.ts';
import { failDependency, injectFault } from './faults.ts';
import { FakeHaproxy } from './haproxy.ts';
import { blueGreenRequests, routeRequests, sendRequest } from './requests.ts';
import { RolloutsScenario } from './rollouts.ts';
import { checkOwner, checkReload, tableFault } from './route-checks.ts';
import type { RoutesScene, Site } from './scene.ts';
import { ServingChecker } from './serving-checker.ts';
import { StopChecker } from './stop-checker.ts';
import { fixedPortsOf, proxyUnit } from './units.ts';

/** Lets a test plant a defect whenever a musterd starts. */
export type Plant = (at: {
  parts: MusterdParts;
  site: Site;
  scene: RoutesScene;
  issuers: CertificateIssuers;
}) => void;

export type Script = (scene: RoutesScene, advance: (ms: number) => Promise<void>) => Promise<void>;

const stepMs = 500;
const minuteMs = 60_000;
/** Without faults, the tables have to become right within this time, and to stay so for `calmMs`. */
const limitMs = 3 * minuteMs;
const calmMs = 1_000;
/** One of so many seeds compares each plan of the leader with one from scratch. */
const thoroughEvery = 25;
/** In one of so many seeds, a dependency of all units goes down. */
const dependencyEvery = 3;
/** The trace shows these fields of records. */
const shownFields =
  'project paths isUp isFailing isStandby ports port routes host path order attempts'.split(' ');
const nothing = (): void => undefined;

const probeMs = { dropped: 2_000, stuck: 3_600_000 };

/** One seed of the scenario `routes`, `blue-green` or `rollouts`. */
export class RoutesSimulation {
  readonly #options: SimulationOptions;
  readonly #plant: Plant;
  readonly #random: Random;
  readonly #trace: Trace;
  readonly #scene: RoutesScene;
  readonly #stops: StopChecker;
  readonly #serving: ServingChecker;
  readonly #blueGreen: BlueGreenChecker | null;
  readonly #rollouts: RolloutsScenario | null;
  readonly #authority: CountingAuthority;
  readonly #counts: Record<string, number> = {};
  #violation: Violation | null = null;
  #drawn = 0;

  constructor(
    options: SimulationOptions & {
      readonly machines?: number;
      readonly proxies?: number | undefined;
    },
    plant: Plant = nothing,
  ) {
    const clock = new VirtualClock({ turns: 1 });
    const random = new Random(options.seed);
    const sites: Site[] = [];
    this.#options = options;
    this.#plant = plant;
    this.#random = random;
    this.#trace = new Trace(() => clock.monotonic(), options.print);
    this.#scene = {
      clock,
      sites,
      fixedPorts: fixedPortsOf(options.seed),
      isBlueGreen: options.scenario === 'blue-green' || options.scenario === 'rollouts',
      isRouteOnly: options.seed >= firstRouteOnlySeed,
      store: new MemoryStore({ clock, onCommit: (events, _, by) => this.#committed(events, by) }),
      network: new Network(clock, random.fork('network')),
      records: new Records(),
      say: this.#trace.say,
      count: (what) => void (this.#counts[what] = (this.#counts[what] ?? 0) + 1),
      report: (invariant, about, seen) => {
        this.#violation ??= { invariant, about, seen, at: clock.monotonic() };
      },
    };
    this.#stops = new StopChecker(this.#scene);
    this.#serving = new ServingChecker(this.#scene);
    this.#blueGreen = this.#scene.isBlueGreen
      ? new BlueGreenChecker(this.#scene, this.#stops)
      : null;
    this.#rollouts =
      options.scenario === 'rollouts'
        ? new RolloutsScenario(this.#scene, this.#stops, random.fork('project'))
        : null;
    this.#authority = new CountingAuthority(this.#scene, random.fork('authority'));
    const etcd = new SimEtcd({ ...this.#scene, servers: [], random, onOutage: () => nothing });
    const [size, entries] = [
      options.machines ?? random.pick(this.#rollouts ? [2, 3, 3] : [1, 2, 2, 3, 3]),
      options.proxies ?? random.pick([1, 2, 2]),
    ];
    for (let i = 1; i <= size; i += 1) sites.push(this.#createSite(i, etcd, i <= entries));
  }

  /** @param script - takes the place of the random requests and faults */
  async run(script?: Script): Promise<Outcome> {
    const { sites, clock } = this.#scene;
    for (const { machine } of sites) machine.start();
    await this.#advance(stepMs);
    const advance = (ms: number): Promise<void> => this.#advance(ms);
    const others = this.#rollouts === null ? (['apply', 'start blog'] as const) : [];
    for (const type of ['start proxy', ...others] as const)
      void sendRequest(this.#scene, type, this.#random.fork(type));
    await (this.#rollouts?.begin(advance) ?? advance(2_000));
    await (script?.(this.#scene, advance) ?? this.#disturb());
    await this.#rollouts?.end(advance);
    await this.#settle();
    const violation = this.#violation;
    const outcome = {
      seed: this.#options.seed,
      violation,
      trace: violation === null ? [] : this.#trace.last(40, [...violation.about, 'fault', 'sim ']),
      faults: this.#drawn,
      digest: this.#trace.digest(),
      virtualMs: clock.monotonic(),
      counts: { ...this.#counts },
    };
    for (const { machine } of sites) machine.process?.kill();
    return outcome;
  }

  #createSite(number: number, etcd: SimEtcd, isEntry: boolean): Site {
    const scene = this.#scene;
    const id = `m${number}`;
    const prober = new FakeProber(() => machine.systemd, scene.clock);
    const haproxy = new FakeHaproxy(scene.clock, (...workers) => checkReload(scene, id, workers));
    const portStore = new MemoryPortStore();
    const credentialFiles = new MemoryCredentialFiles();
    const extend: SimMachineOptions['extend'] = (parts, process, stopSignal) => {
      const { registry, clock, log } = parts;
      const issuers = this.#authority.issuersOf(process.name);
      const certificates = new CertificateController({
        issuers: ofProcess(process, issuers, {
          synchronous: ['createAccountKey', 'accountThumbprint'],
        }),
        clock,
        log,
        stopSignal,
      });
      const fetch = credentialFetcherForEtcd(registry.units.credentials);
      this.#plant({ parts, site, scene, issuers });
      return {
        ...parts,
        ...(this.#rollouts && { credentialFiles: ofProcess(process, credentialFiles) }),
        portStore: ofProcess(process, portStore),
        proxy: new ProxyController({
          host: ofProcess(process, haproxy),
          registry,
          fetch,
          connect: async ({ ip }) => {
            const fate = site.probes.get(ip);
            await clock.sleep(fate === undefined ? 5 : probeMs[fate], stopSignal);
            return fate === undefined;
          },
          clock,
          log,
        }),
        facts: isEntry ? { haproxy: '2.6.12' } : {},
        scheduler: { whileLeading: (access, signal) => certificates.run(access, signal) },
      };
    };
    const own = { id, metadata: {}, etcd, random: this.#random.fork(id), prober, extend };
    const machine: SimMachine = new SimMachine({
      ...scene,
      ...own,
      observer: this.#observer(() => site),
    });
    const ip = `10.0.0.${number}`;
    const site: Site = { id, ip, machine, prober, haproxy, probes: new Map(), faults: 0 };
    return site;
  }

  #observer(site: () => Site): SimMachineOptions['observer'] {
    const { say, count, report, clock } = this.#scene;
    const stops = this.#stops;
    const isThorough = this.#options.seed % thoroughEvery === 0;
    return {
      ran: ({ id }, unit) => {
        stops.began(site(), unit);
        if (unit !== proxyUnit) return;
        site().haproxy.start();
        if (site().haproxy.worker === null)
          report('X2', [id], `HAProxy of ${id} starts without its files`);
      },
      state: ({ id }, unit, state) => {
        say(id, `${unit} is ${state}`);
        if (state === 'active' || state === 'activating') return;
        stops.ended(site(), unit);
        if (unit === proxyUnit) site().haproxy.stop();
      },
      jobRequested: ({ id }, unit, job) => {
        say(id, `the agent requests a ${job} of ${unit}`);
        if (job === 'start') return;
        if (this.#rollouts?.allowsDowntime !== true) this.#blueGreen?.stopping(site(), unit);
        this.#rollouts?.checker.stopping(site(), [unit]);
        stops.stopping(site(), unit);
      },
      checkpointSaved: (_, checkpoint) => stops.checkpointSaved(site(), checkpoint),
      writeRefused: nothing,
      planDiffered: isThorough ? ({ id }) => report('P1', [id], `${id} leads`) : null,
      rebootRequested: (machine) => {
        count('reboots by muster');
        const units = stops.runs.filter((run) => run.site === site()).map(({ unit }) => unit);
        this.#rollouts?.checker.stopping(site(), units);
        for (const unit of units) stops.stopping(site(), unit);
        machine.shutDown({
          isSoft: false,
          onOff: () => clock.after(1_000, () => machine.powerOn()),
        });
      },
    };
  }

  #committed(events: readonly KeyEvent[], by: string | null): void {
    const { records, say } = this.#scene;
    const keys = events
      .filter((event) => eventKey(event).startsWith('/muster/'))
      .map((event) => records.apply(event));
    for (const key of keys) {
      if (/^(?:route|address|proxied)\//.test(key))
        say('store', `${by ?? '-'}: ${key} ${JSON.stringify(records.fields(key), shownFields)}`);
      this.#stops.committed(key);
      this.#serving.committed(key);
      this.#blueGreen?.committed(key);
      this.#authority.committed(key, by);
    }
    if (keys.some((key) => /^(?:route|address|unit)\//.test(key))) checkOwner(this.#scene);
  }

  /** Requests, faults and jumps of the calendar come at random, and then all faults are reverted. */
  async #disturb(): Promise<void> {
    const scene = this.#scene;
    const { clock, say } = scene;
    const ms = this.#options.minutes * minuteMs;
    const reverts = new Set<Revert>();
    const every = (label: string, meanMs: number, act: (random: Random) => void): void => {
      const times = this.#random.fork(label);
      for (let at = times.between(0, meanMs); at < ms; at += times.between(0, 2 * meanMs)) {
        const random = new Random(times.below(2 ** 32));
        clock.after(at, () => act(random));
      }
    };
    const draw = (random: Random) =>
      scene.isBlueGreen ? random.weighted(blueGreenRequests) : random.weighted(routeRequests);
    every('requests', 3_000, (random) => {
      do
        void (
          this.#rollouts?.request(random) ??
          sendRequest(scene, draw(random), random.fork('request'))
        );
      while (random.chance(0.25));
    });
    every('calendar', 5_000, (random) =>
      clock.setWallClock(random.pick([5, 14, 16, 45]) * minuteMs),
    );
    const inject = (fault: typeof injectFault, leastMs: number) => (random: Random) => {
      const number = this.#drawn++;
      if (this.#options.skip?.has(number) === true) return;
      const revert = this.#rollouts?.checker.during(fault(scene, random)) ?? fault(scene, random);
      reverts.add(revert);
      clock.after(random.spread(leastMs, 25_000), () => {
        if (reverts.delete(revert)) revert();
      });
    };
    // Faults excuse much of what X10 and X11 forbid, so most seeds of `rollouts` have few or none.
    const faultsEveryMs = this.#rollouts ? [8_000, 30_000, 600_000] : [3_000, 8_000, 60_000];
    every('faults', this.#random.pick(faultsEveryMs), inject(injectFault, 500));
    if (this.#options.seed % (dependencyEvery * (this.#rollouts ? 3 : 1)) === 0)
      every('dependency', 10_000, inject(failDependency, 10_000));
    await this.#advance(ms);
    say('sim', 'all faults are reverted');
    for (const revert of reverts) revert();
    reverts.clear();
  }

  async #settle(): Promise<void> {
    for (let [ms, rightMs] = [0, 0]; rightMs <= calmMs && this.#violation === null; ms += stepMs) {
      await this.#advance(stepMs);
      const fault = tableFault(this.#scene, this.#stops.runs);
      const leftover = this.#blueGreen?.leftover() ?? null;
      rightMs = fault === null && leftover === null ? rightMs + stepMs : 0;
      if (leftover !== null && ms > limitMs) this.#scene.report('X8', ['web@'], leftover);
      if (fault !== null && ms > limitMs) this.#scene.report('X2', [''], fault);
    }
  }

  async #advance(ms: number): Promise<void> {
    const { clock, store, network, sites } = this.#scene;
    for (let left = ms; left > 0 && this.#violation === null; left -= stepMs) {
      await clock.advance(stepMs);
      if (!network.isStoreDown) store.expireOverdue();
      for (const { haproxy } of sites) haproxy.serve(this.#random);
      this.#blueGreen?.look();
      this.#rollouts?.checker.look();
    }
  }
}
