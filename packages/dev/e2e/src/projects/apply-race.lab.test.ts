// lab: 80 s
// needs: git
// suite: nightly
import { Cluster } from '@muster/lab/cluster';
import { UnitRepository } from '@muster/lab/fixtures/unit-repository';
import { longLease, waitFor } from '@muster/lab/lab';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import { holdApply } from './held-apply.ts';

jest.setTimeout(300_000);

// In each race, two applies that have planned from the same revision reach two musterd at once.

const project = 'shop';
let cluster: Cluster;
let repositories: UnitRepository[] = [];
beforeAll(async () => {
  repositories = [new UnitRepository(), new UnitRepository()];
  cluster = await Cluster.up(2, longLease);
});
afterAll(async () => {
  for (const repository of repositories) repository.remove();
  await cluster?.lab.down();
});

/** The 200 units of side 0 or 1. Both sides have 150 of the names, and all texts are new. */
function unitsOf(
  race: number,
  side: number,
): { name: string; description: string; file: string }[] {
  return Array.from({ length: 200 }, (_, i) => {
    const description = `race ${race}, side ${side}, unit ${i}`;
    const file = `[Unit]\nDescription=${description}\n[Service]\nExecStart=/bin/true\n`;
    return { name: `unit-${100 + 50 * side + i}.service`, description, file };
  });
}

/** Expects that the race has made one revision, and that all units are those of the winner. */
async function expectWinner(race: number, side: number): Promise<void> {
  const api = await cluster.api();
  await waitFor(
    `revision ${race} to be done`,
    async () => {
      const { number, state, why } = await api.rollout(project);
      return number === race && state === 'done'
        ? { done: true, value: undefined }
        : { done: false, saw: `revision ${number} is ${state}: ${why}` };
    },
    30_000,
  );
  expect((await api.units()).map(({ name, description }) => `${name}: ${description}`)).toEqual(
    unitsOf(race, side).map(({ name, description }) => `${name}: ${description}`),
  );
}

/** @returns the side that has won */
async function raceOfCommands(race: number): Promise<number> {
  const commits = repositories.map((repository, side) => {
    const units = unitsOf(race, side);
    const states = units.map(({ name }) => `  ${name}: inactive\n`).join('');
    return repository.commit(`side ${side}`, {
      'muster.yaml': `project: ${project}\nunits:\n${states}`,
      ...Object.fromEntries(units.map(({ name, file }) => [name, file])),
    });
  });
  const held = await Promise.all(
    repositories.map(async ({ directory }, side) =>
      holdApply(await cluster.lab.socket(side + 1), ['--prune', directory]),
    ),
  );
  await Promise.all(held.map((each) => each.release()));
  const ran = await Promise.all(held.map(({ ended }) => ended));
  const winner = ran[0]?.status === 0 ? 0 : 1;
  expect([ran[winner], ran[1 - winner]]).toMatchObject([
    { status: 0 },
    { status: 1, stderr: expect.stringContaining(String(commits[winner])) },
  ]);
  return winner;
}

/** The same without git and musterctl, which take most of the time. */
async function raceOfRequests(race: number): Promise<number> {
  const answers = await Promise.allSettled(
    [0, 1].map(async (side) => {
      const units: ProjectApplyRequest['units'] = unitsOf(race, side).map(({ name, file }) => ({
        name,
        file,
        desiredState: 'inactive',
      }));
      const api = await cluster.api(side + 1);
      return api.applyProject(project, { units, prune: true, base: race - 1 });
    }),
  );
  const winner = answers[0]?.status === 'fulfilled' ? 0 : 1;
  expect([answers[winner], answers[1 - winner]]).toMatchObject([
    { value: { number: race } },
    { reason: { status: 409 } },
  ]);
  return winner;
}

test('each of 50 races ends with the units of one apply, and the other one is refused', async () => {
  const races = 50;
  for (let race = 1; race <= races; race += 1) {
    await expectWinner(race, await (race % 10 === 1 ? raceOfCommands(race) : raceOfRequests(race)));
  }
  // A loser that has stored its texts had passed every check, so etcd's transaction decided.
  const texts = [...(await cluster.keys()).keys()].filter((key) => key.includes('/file/'));
  expect(texts.length / 200 - races).toBeGreaterThan(races / 2);
});
