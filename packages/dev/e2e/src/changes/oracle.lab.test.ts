// lab: 60 s
import { Lab, testLabName } from '@muster/lab/lab';
import { buildOf, currentBuild, previousCommit } from '@muster/lab/releases';
import { generateHistory } from './generate.ts';
import { compareWithBoots } from './oracle.ts';

jest.setTimeout(3_600_000);

const lab = new Lab(testLabName('chg'));
const release = process.env['MUSTER_ORACLE_RELEASE'];
const firstSeed = Number(process.env['MUSTER_ORACLE_FIRST'] ?? 1);
const seedCount = Number(process.env['MUSTER_ORACLE_SEEDS'] ?? 40);

afterAll(() => lab.down());

async function compareSeeds(seeds: readonly number[]): Promise<void> {
  const failures = await compareWithBoots(seeds.map(generateHistory), {
    lab,
    dist: release === undefined ? currentBuild : await buildOf(release),
    needsOptions: release === previousCommit,
  });
  if (failures.length === 0) return;
  throw new Error([...failures, `${failures.length} of ${seeds.length} seeds differ`].join('\n\n'));
}

test('after each change, the machine is as after a boot with the last completed folder', async () => {
  await expect(compareSeeds([1, 2, 3])).resolves.toBeUndefined();
});

test('the same holds for many seeds [nightly]', async () => {
  const seeds = Array.from({ length: seedCount }, (_, i) => firstSeed + i);
  await expect(compareSeeds(seeds)).resolves.toBeUndefined();
});
