import { applyProject } from '@muster/control/projects/apply-project';
import { renderRollout } from '@muster/control/projects/render-projects';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { messageOf } from '@muster/core/runtime/errors';
import type { ProjectApplyRequest, RolloutBody } from '@muster/protocol/bodies';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { requestForMachine } from '../machine-requests.ts';
import type { Random } from '../random.ts';
import { RolloutsChecker } from './rollouts-checker.ts';
import type { RoutesScene } from './scene.ts';
import type { StopChecker } from './stop-checker.ts';
import { shopHost, webStems, withRouteOnly, workerStems } from './units.ts';

/** The requests, with the relative frequency of each. */
const requests = {
  'new web': 6,
  'earlier web': 1,
  'scale web': 2,
  'rename web': 0.3,
  'new workers': 1,
  'scale workers': 1,
  'rename workers': 2,
  undo: 1,
  secret: 1.5,
  drain: 2,
  uncordon: 2,
  reboot: 1,
} as const;

type Request = keyof typeof requests;
type Advance = (ms: number) => Promise<void>;

/** A template in the project's directory. */
interface Template {
  readonly stem: string;
  readonly count: number;
  readonly version: number;
  readonly health: string;
}

const origin = { by: 'client' };
/** Without faults and requests, a rollout has to complete or to be stuck within this time. */
const limitMs = 180_000;
const pollMs = 1_500;

/**
 * The scenario `rollouts`: a project with a blue-green shop and with workers that stop before they
 * move. Both use a secret. The workers' two names conflict, so their rename is a handover.
 */
export class RolloutsScenario {
  readonly checker: RolloutsChecker;
  /** Whether a reboot or a new secret was requested, which may stop the last copy of the shop. */
  allowsDowntime = false;
  readonly #scene: RoutesScene;
  readonly #random: Random;
  readonly #explainer = createExplainer();
  #canarySec: number;
  #web: Template;
  #workers: Template = { stem: 'work', count: 3, version: 1, health: 'good' };
  /** The answer to the last request, and what the rollout last waited for. */
  readonly #answers = ['', ''];
  readonly #earlier: Template[] = [];

  constructor(scene: RoutesScene, stops: StopChecker, random: Random) {
    this.checker = new RolloutsChecker(scene, stops);
    this.#scene = scene;
    this.#random = random;
    this.#canarySec = random.pick([1, 6, 6, 12]);
    this.#web = { stem: 'web', count: random.pick([1, 2, 3]), version: 1, health: 'good' };
    this.checker.newest = 1;
  }

  /** Applies the first revision, and waits until it is complete. */
  async begin(advance: Advance): Promise<void> {
    void this.#send('secret', this.#random).then(() => this.#sendApply());
    await this.#expect(['done'], advance);
    this.allowsDowntime = false;
    this.checker.fewestWorkers = this.#workers.count;
  }

  request(random: Random): Promise<void> {
    return this.#send(random.weighted(requests), random.fork('request'));
  }

  /** X9. If the rollout is stuck, the user removes the causes and applies a good revision. */
  async end(advance: Advance): Promise<void> {
    const { sites, clock, count } = this.#scene;
    const state = await this.#expect(['done', 'stuck'], advance);
    count(`last rollouts that were ${state}`);
    if (state !== 'stuck') return;
    for (const { id } of sites)
      void this.#through('uncordon', this.#random, (units) =>
        requestForMachine('uncordon', { units, clock }, { unit: '', machine: id }),
      );
    await advance(pollMs);
    this.#canarySec = 1;
    this.#web = { ...this.#web, version: ++this.checker.newest, health: 'good' };
    this.#workers = { ...this.#workers, version: this.#workers.version + 1, health: 'good' };
    void this.#sendApply();
    await this.#expect(['done', 'stuck'], advance);
    // If a handover is impossible within the budget, the user allows what muster asks for.
    const asked = Number(/write MaxUnavailable=(\d+)/.exec(this.#answers.join())?.[1]);
    if (asked > 1) {
      count('handovers that needed a higher MaxUnavailable=');
      this.checker.maxUnavailable = asked;
      void this.#sendApply();
    }
    await this.#expect(['done'], advance);
  }

  /** Waits until the API has reported one of the states twice in a row. */
  async #expect(states: readonly string[], advance: Advance): Promise<string | undefined> {
    const seen: (RolloutBody | null)[] = [];
    for (let ms = 0; ms < limitMs; ms += pollMs) {
      await advance(500);
      void this.#readRollout().then((rollout) => seen.push(rollout));
      await advance(pollMs - 500);
      const [before, state = ''] = seen.slice(-2).map((rollout) => rollout?.state);
      this.#answers[1] = seen.at(-1)?.why ?? '';
      if (state === before && states.includes(state)) return state;
    }
    const { state, why } = seen.at(-1) ?? {};
    this.#scene.report('X9', ['@', 'client'], `the rollout is ${state}: ${why}`);
    return undefined;
  }

  async #readRollout(): Promise<RolloutBody | null> {
    const registry = this.#scene.sites.find((site) => site.machine.registry)?.machine.registry;
    try {
      const view = await registry?.units.cluster();
      return view ? renderRollout(view.snapshot(), this.#explainer, 'shop') : null;
    } catch {
      return null;
    }
  }

  #sendApply(): Promise<void> {
    return this.#through('apply', this.#random, (units) => this.#apply(units));
  }

  #send(type: Request, random: Random): Promise<void> {
    return this.#through(type, random, (units) => this.#carryOut(type, units, random));
  }

  async #through(
    what: string,
    random: Random,
    act: (units: UnitRegistry) => Promise<string>,
  ): Promise<void> {
    const { sites, say, count } = this.#scene;
    const { id, machine } = random.pick(sites);
    if (machine.registry === null) return;
    const answer = await act(machine.registry.units).catch((error: unknown) => {
      count(`refused: ${what}`);
      return messageOf(error);
    });
    this.#answers[0] = answer;
    count(`request ${what}`);
    say('client', `answer of ${id}: ${what}: ${answer}`);
  }

  async #carryOut(type: Request, units: UnitRegistry, random: Random): Promise<string> {
    const { clock, sites } = this.#scene;
    if (type === 'secret' || type === 'reboot') this.allowsDowntime = true;
    if (type === 'undo' || type === 'earlier web') this.checker.excuse();
    if (type === 'undo') return this.#apply(units, { undo: 0 });
    if (type === 'drain' || type === 'uncordon' || type === 'reboot') {
      const machine = random.pick(sites).id;
      return `${machine} ${await requestForMachine(type, { units, clock }, { unit: '', machine })}`;
    }
    if (type === 'secret') {
      const previous = await units.credentials.record('key');
      const value = Buffer.from(String(random.below(1_000_000)));
      await units.credentials.set({ name: 'key', value, origin, restartsUnits: true, previous });
      return 'set';
    }
    const before = this.#workers;
    this.#edit(type, random);
    const edited = this.#workers;
    return this.#apply(units).catch((error: unknown) => {
      // A refused rename would otherwise get all later applies refused.
      if (this.#workers === edited) this.#workers = before;
      throw error;
    });
  }

  #edit(type: Request, random: Random): void {
    const [web, workers] = [this.#web, this.#workers];
    const other = (stems: readonly string[], { stem }: Template): string =>
      stems.find((each) => each !== stem) ?? stem;
    const count = random.pick([1, 2, 3]);
    if (type === 'new web') {
      const health = random.pick(['good', 'good', 'after-2', 'after-2', 'never', 'until-4']);
      const version = ++this.checker.newest;
      this.#earlier.push(web);
      this.#web = { ...web, version, health, ...(random.chance(0.3) && { count }) };
    }
    if (type === 'earlier web') this.#web = { ...(this.#earlier.at(-1) ?? web), stem: web.stem };
    if (type === 'scale web') this.#web = { ...web, count };
    if (type === 'rename web') this.#web = { ...web, stem: other(webStems, web) };
    if (type === 'scale workers') this.#workers = { ...workers, count: random.pick([2, 3, 4]) };
    if (type === 'new workers' || type === 'rename workers') {
      const stem = type === 'rename workers' ? other(workerStems, workers) : workers.stem;
      const health = random.pick(['good', 'after-2', 'after-4', 'after-4', 'after-4', 'never']);
      this.#workers = { ...workers, stem, health, version: workers.version + 1 };
    }
    this.checker.fewestWorkers = Math.min(this.checker.fewestWorkers, this.#workers.count);
  }

  async #apply(units: UnitRegistry, request?: ProjectApplyRequest): Promise<string> {
    const [web, workers] = [this.#web, this.#workers];
    const rival = workerStems.find((stem) => stem !== workers.stem);
    const shop = `Ports=auto\nRoute=${shopHost}\nStrategy=blue-green\nCanarySec=${this.#canarySec}s`;
    const all = [
      ...unitsOf(web, shop, this.#scene.isRouteOnly),
      ...unitsOf(
        workers,
        `Conflicts=${rival}@*\nMaxUnavailable=${this.checker.maxUnavailable}\nOnPartition=stop`,
      ),
    ];
    const writer = { units, explainer: this.#explainer, origin };
    const wanted = { ...(request ?? { units: all }), prune: true, most: 100 };
    const { number } = await applyProject(writer, 'shop', wanted);
    const what = [web, workers].map((each) => Object.values(each).join(' ')).join(', ');
    return `revision ${number}${request === undefined ? `: ${what}` : ''}`;
  }
}

function unitsOf(
  { stem, count, version, health }: Template,
  options: string,
  isRouteOnly = false,
): NonNullable<ProjectApplyRequest['units']> {
  const file = `[Service]
ExecStart=/bin/sleep infinity
Environment=VERSION=${version}
Environment=HEALTH=${health}
LoadCredential=key
[X-Fleet]
Check=exec /bin/true
CheckStartSec=6s
MinReadySec=1s
${options}
`;
  const names = Array.from({ length: count }, (_, i) => `${stem}@${i + 1}.service`);
  return [
    {
      name: `${stem}@.service`,
      file: isRouteOnly ? withRouteOnly(file) : file,
      desiredState: 'inactive',
      isCounted: true,
    },
    ...names.map((name) => ({ name, desiredState: 'launched' as const })),
  ];
}
