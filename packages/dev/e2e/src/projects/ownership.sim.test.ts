// suite: nightly
import * as fc from 'fast-check';
import type { DesiredState } from '@muster/core/model/unit';
import { fileOf, programIn, ProjectCluster, service, template } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

interface Content {
  program: string;
  state: DesiredState;
}

const web = 'web@.service';
const isInstance = (name: string): boolean => /@\d/.test(name);
const program = fc.constantFrom('v1', 'v1', 'v2');
const seldom = fc.constantFrom(false, false, true);
const apply = fc.record({
  project: fc.constantFrom('shop', 'shop', 'infra'),
  a: fc.option(program, { freq: 3 }),
  b: fc.option(program, { freq: 2 }),
  web: fc.option(program, { freq: 3 }),
  count: fc.constantFrom(1, 2, 2),
  prune: fc.boolean(),
  adopt: seldom,
  reset: seldom,
});
const byHand = fc.record({
  verb: fc.constantFrom('start', 'stop', 'destroy'),
  name: fc.constantFrom(
    'a.service',
    'b.service',
    'web@1.service',
    'web@2.service',
    'web@3.service',
  ),
});
type Drawn<T> = T extends fc.Arbitrary<infer Value> ? Value : never;

/** The ownership table of docs/guides/projects.md, without revisions, a leader or a store. */
class Model {
  readonly units = new Map<string, Content & { owner: string | null }>();
  readonly #directories = new Map<string, ReadonlyMap<string, Content>>();
  /** Instances that a directory has counted out, and that were not pruned yet. */
  readonly #surplus = new Set<string>();

  /** @returns false: it is refused */
  apply({ project, prune, adopt, reset }: Drawn<typeof apply>, units: Units): boolean {
    const templateFile = units.find(({ name }) => name === web)?.file;
    const next = new Map(
      units.map((u) => [
        u.name,
        { program: programIn(u.file ?? templateFile), state: u.desiredState },
      ]),
    );
    const last = this.#directories.get(project) ?? new Map<string, Content>();
    const ownerOf = (name: string): string | null | undefined => this.units.get(name)?.owner;
    const isForeign = (name: string): boolean => this.units.has(name) && ownerOf(name) !== project;
    const isChanged = (name: string): boolean =>
      reset || last.get(name)?.program !== next.get(name)?.program;
    const isRecounted =
      reset ||
      [...last.keys(), ...next.keys()].some(
        (name) => isInstance(name) && last.has(name) !== next.has(name),
      );
    const written = [...next.keys()].filter((name) => {
      const isMissing = isInstance(name) && isRecounted && !this.units.has(name);
      return isChanged(name) || isMissing || (adopt && isForeign(name));
    });
    const extra = [...this.units.keys()].filter(
      (name) => next.has(web) && isInstance(name) && !next.has(name),
    );
    const claimed = extra.filter(
      (name) => isForeign(name) && (ownerOf(name) === null || ownerOf(web) !== project),
    );
    const addsToOthers =
      isForeign(web) && written.some((name) => isInstance(name) && !this.units.has(name));
    if (
      !adopt &&
      (written.some(isForeign) || addsToOthers || (!last.has(web) && claimed.length > 0))
    )
      return false;
    for (const [name, unit] of this.units) {
      const isAdopted = adopt && claimed.includes(name);
      if (isAdopted || next.has(name)) {
        if (isAdopted || written.includes(name)) this.#surplus.delete(name);
      } else if (unit.owner === project) {
        if (isRecounted || !extra.includes(name)) this.#surplus.add(name);
        if (prune && this.#surplus.delete(name)) this.units.delete(name);
      }
      const follows = extra.includes(name) && unit.owner === project && isChanged(web);
      if (isAdopted || follows)
        Object.assign(unit, { owner: project, program: programIn(templateFile) });
    }
    for (const [name, content] of next)
      if (written.includes(name)) this.units.set(name, { ...content, owner: project });
    this.#directories.set(project, next);
    return true;
  }

  change({ verb, name }: Drawn<typeof byHand>): void {
    const unit = this.units.get(name);
    if (verb === 'destroy') {
      this.units.delete(name);
      this.#surplus.delete(name);
    } else if (verb === 'start') {
      const { owner = null } = unit ?? (isInstance(name) ? this.units.get(web) : null) ?? {};
      this.units.set(name, { program: 'hand', state: 'launched', owner });
    } else if (unit !== undefined) unit.state = 'loaded';
  }
}

const quick = 'MinReadySec=0';

async function applyToBoth(
  cluster: ProjectCluster,
  model: Model,
  step: Drawn<typeof apply>,
): Promise<void> {
  const { project, prune, adopt, reset } = step;
  const units = [
    service(project, 'v1', quick),
    ...(step.a === null ? [] : [service('a', step.a, quick)]),
    ...(step.b === null ? [] : [service('b', step.b, quick)]),
    ...(step.web === null ? [] : template('web', step.count, step.web, quick)),
  ];
  const outcome = await cluster
    .apply({ units, prune, adopt, reset, most: 10 }, project)
    .then(({ state }) => state, String);
  expect(outcome).toMatch(model.apply(step, units) ? /^done$/ : /--adopt takes/);
}

async function changeBoth(
  cluster: ProjectCluster,
  model: Model,
  { verb, name }: Drawn<typeof byHand>,
): Promise<void> {
  if (verb === 'start')
    await cluster.byHand({ name, file: fileOf('hand'), desiredState: 'launched', replace: true });
  else if (verb === 'destroy') await cluster.destroy(name);
  else if (model.units.has(name)) await cluster.byHand({ name, desiredState: 'loaded' });
  model.change({ verb, name });
}

test('applies of two projects and changes by hand end as the ownership table says', async () => {
  const steps = fc.array(fc.oneof(apply, byHand), { maxLength: 20, size: 'max' });
  const property = fc.property(steps, async (drawn) => {
    const [cluster, model] = [new ProjectCluster(1), new Model()];
    await cluster.start();
    try {
      for (const step of drawn) {
        await ('project' in step
          ? applyToBoth(cluster, model, step)
          : changeBoth(cluster, model, step));
        const { units, files } = await cluster.snapshot();
        const stored = [...units.values()].map(({ name, hash, desiredState, project }) => {
          return [
            name,
            {
              program: programIn(files.get(hash)),
              state: desiredState,
              owner: project?.name ?? null,
            },
          ] as const;
        });
        expect(new Map(stored)).toEqual(model.units);
      }
    } finally {
      await cluster.stop();
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 60 });
}, 120_000);
