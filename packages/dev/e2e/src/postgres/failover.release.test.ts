// needs: root:ha deb
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { PostgresLab } from '@muster/lab/fixtures/postgres';
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';

// `npm run test:recipes` runs this file, which prints how long no write was possible.

jest.setTimeout(900_000);

const lab = new Lab();
const test = sequenceIn(lab);
const machines = [1, 2, 3];
let pg: PostgresLab;

async function expectNoLoss(event: string): Promise<void> {
  await pg.cluster.settled();
  await pg.untilHealthy();
  const { confirmed, lost } = await pg.audit();
  process.stderr.write(`${event}; ${lost.length} of ${confirmed} confirmed writes are lost\n`);
  expect(lost).toEqual([]);
}

/** Takes the primary's machine away until writes work again. @returns the seconds without writes */
async function losePrimary(lose: 'kill' | 'cut', giveBack: 'boot' | 'mend'): Promise<string> {
  const old = await pg.primary();
  pg.via = (old % 3) + 1;
  const began = Date.now();
  await lab[lose](old);
  const written = await pg.untilWritten();
  await lab[giveBack](old);
  return ((written - began) / 1000).toFixed(1);
}

beforeAll(async () => {
  pg = await PostgresLab.up(lab, 3, { servers: 3 });
  await pg.untilHealthy();
});
afterAll(() => lab.down());

test('a replica takes over after a power cut, and the old primary rejoins', async () => {
  await expectNoLoss(`power cut: writes work after ${await losePrimary('kill', 'boot')} s`);
});

test('a replica takes over after a cut cable, and the old primary rejoins', async () => {
  await expectNoLoss(`cut cable: writes work after ${await losePrimary('cut', 'mend')} s`);
});

test('no other machine reboots while a replica runs but does not replicate', async () => {
  const primary = await pg.primary();
  const blocked = (primary % 3) + 1;
  const rule = 'add chain inet test out { type filter hook output priority 0; }';
  await lab.sh(
    blocked,
    `nft 'add table inet test; ${rule}; add rule inet test out oifname != lo tcp dport 8432 drop'`,
  );
  pg.via = primary;
  const unit = await pg.instanceOn(blocked, 'pg-db@');
  await untilText(() => pg.sh(`musterctl list-units ${unit}`), /unhealthy/);
  for (const machine of machines.filter((each) => each !== blocked)) {
    const { name } = pg.cluster.at(machine);
    const { stdout, stderr } = await lab.try(primary, `musterctl reboot --dry-run ${name}`);
    expect(stdout + stderr).toContain(`${unit} is down`);
  }
  await lab.sh(blocked, 'nft delete table inet test');
  await expectNoLoss('blocked replica');
});
