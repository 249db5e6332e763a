// needs: root:trixie
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { verifyConfinedText, confineUnit } from '@muster/core/confinement/confine-unit';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import { Lab, labSystems } from '@muster/lab/lab';
import { Random } from '@muster/sim/random';
import { fuzzedUnit, plainTexts } from './fuzzed-units.ts';
import { excessOf, viewsOf } from './systemd-view.ts';
import type { View } from './systemd-view.ts';

// These tests compare the rules for confined units with what real systemd makes of the same texts.

const rounds = Number(process.env['MUSTER_FUZZ_ROUNDS'] ?? 1);
const seed = Number(process.env['MUSTER_TEST_SEED'] ?? 1);
const unitsInRound = 50;
jest.setTimeout(300_000);

const limits = {
  project: 'my-shop',
  ports: [{ first: 8000, last: 8099 }],
  hosts: [],
  denyAddresses: ['link-local'],
};
const confine = (name: string, text: string) => confineUnit(name, text, limits, null).text;
const manual = readFileSync(
  join(import.meta.dirname, '../../../../../docs/reference/generated/sandbox-options.md'),
  'utf8',
);

function isInManual(header: string, option: string): boolean {
  const [part = ''] = manual.split(`## \`${header}\``)[1]?.split('#') ?? [];
  return part.includes(`\`${option}\``);
}

describe.each(labSystems)('on %s', (system) => {
  const lab = new Lab();
  const plainViews = new Map<string, View>();
  const plainService = confine('my-shop-plain.service', plainTexts.service) ?? '';

  /** Leaves out the units that systemd refuses to load, for it cannot start those. */
  async function judge(units: ReadonlyMap<string, string>) {
    const views = await viewsOf(lab, units);
    return [...units].flatMap(([name, text], i) => {
      const view = views[i] ?? [];
      const plain = plainViews.get(parseUnitName(name).type) ?? [];
      if (!view.includes('LoadState=loaded')) return [];
      return { name, text, excess: excessOf(name, text, view, plain) };
    });
  }

  beforeAll(async () => {
    await lab.up(1, { system, etcd: 0 });
    const units = Object.entries(plainTexts).map(([type, text]) => {
      const name = `my-shop-${type}.${type}`;
      return [name, confine(name, text) ?? ''] as const;
    });
    const views = await viewsOf(lab, new Map(units));
    for (const [i, type] of Object.keys(plainTexts).entries()) plainViews.set(type, views[i] ?? []);
  });
  afterAll(() => lab.down());

  test('each option of systemd is in the manual, or never reaches the stored text', async () => {
    const dump = await lab.sh(1, '/lib/systemd/systemd --dump-configuration-items');
    const passed = new Set<string>();
    for (const block of dump.split('\n\n')) {
      const [header = '', ...items] = block.split('\n');
      const type = header === '[Socket]' ? 'socket' : header === '[Timer]' ? 'timer' : 'service';
      const name = `my-shop-a.${type}`;
      const plain = confine(name, plainTexts[type]);
      for (const [option = ''] of items.map((item) => item.split('='))) {
        const lines = ['', 'yes'].map((v) => `${header}\n${option}=${v}\n`);
        if (lines.some((line) => (confine(name, plainTexts[type] + line) ?? plain) !== plain))
          passed.add(`${header} ${option}${isInManual(header, option) ? '' : ' unlisted'}`);
      }
    }
    expect([...passed]).toEqual(expect.arrayContaining(['[Service] ExecStart', '[Timer] Unit']));
    expect([...passed].filter((each) => each.endsWith('unlisted'))).toEqual([]);
  });

  test('systemd takes the forced values', () => {
    const slice = 'Slice=confined-my\\x2dshop.slice';
    const shownAsWritten =
      plainService.match(/^(?:\w+=(?:yes|0|invisible|native)|User=.*)$/gm) ?? [];
    const denied = expect.stringMatching(/^IPAddressDeny=.*169\.254\.0\.0\/16/);
    const common = [slice, denied, 'SocketBindDeny=1-65535', 'SocketBindAllow=8000-8099'];
    for (const line of [
      ...common,
      ...shownAsWritten,
      'ProtectSystem=strict',
      'RestrictSUIDSGID=yes',
    ])
      expect(plainViews.get('service')).toContainEqual(line);
    // systemctl leaves out an empty set.
    expect(plainViews.get('service')?.join('\n')).not.toMatch(/^CapabilityBoundingSet=./m);
    for (const line of common) expect(plainViews.get('socket')).toContainEqual(line);
  });

  test('a program runs from its state directory, and sees no more of /var/lib', async () => {
    const name = 'my-shop-run@1.service';
    const text = `${plainTexts.service}Type=oneshot\nCPUQuota=100%\nStateDirectory=\nStateDirectory=%N
WorkingDirectory=%S/%N\nExecStart=sh -ec 'cp /bin/ls .; ./ls /var/lib >seen'`;
    const start = `cat >/run/systemd/system/${name} && systemctl daemon-reload && systemctl start ${name} &&
      cat /var/lib/my-shop-run@1/seen || journalctl -u ${name}`;
    expect((await lab.try(1, start, confine(name, text) ?? '')).stdout).toBe(
      'my-shop-run@1\nprivate\n',
    );
  });

  test('the comparison notices lines that are planted behind the rules [nightly]', async () => {
    const lines = String.raw`ExecStop=true ; "\x2btrue"|ExecStop=!true|User=root|SystemCallFilter=
      BindPaths=/srv|LoadCredential=my-shop-a:other|EnvironmentFile=/a|CacheDirectory=a|MemoryMax=infinity`.split(
      /\||\n +/,
    );
    const units = lines.map(
      (line, i) => [`my-shop-p${i}.service`, `${plainService}[Service]\n${line}\n`] as const,
    );
    const judged = await judge(new Map([...units, ['my-shop-p.service', plainService]]));
    expect(judged.map(({ excess }) => excess.length > 0)).toEqual([
      ...lines.map(() => true),
      false,
    ]);
  });

  test.each(Array.from({ length: rounds }, (_, i) => seed + i))(
    'fuzzed units that pass get no more than a plain one, with seed %i [nightly]',
    async (each) => {
      const random = new Random(each);
      const units = new Map<string, string>();
      for (let i = 0; units.size < unitsInRound && i < 100 * unitsInRound; i += 1) {
        const { name, text } = fuzzedUnit(random, i);
        const confined = confine(name, text);
        if (confined !== null && !parseUnitName(name).isTemplate) units.set(name, confined);
      }
      expect([...units].flatMap(([name, text]) => verifyConfinedText(name, text))).toEqual([]);
      const judged = await judge(units);
      expect(judged.filter(({ excess }) => excess.length > 0)).toEqual([]);
      expect(judged.length).toBeGreaterThan(unitsInRound / 2);
    },
  );
});
