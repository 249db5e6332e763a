import { createHash } from 'node:crypto';
import { makeManifest } from '@muster/core/files/manifest';
import type { UnitChangeWithPath, PlanWithLocations } from './located-plan.ts';
import { withFileChanges } from './plan-files.ts';
import { planLines } from './plan-lines.ts';

function fileTree(text: string) {
  const sha256 = createHash('sha256').update(text).digest('hex');
  const entry = { type: 'file', path: '', size: text.length, sha256, isExecutable: false } as const;
  const manifest = makeManifest([entry]);
  const line = `sha256:${manifest.digest}:/etc/shop.yaml`;
  return { manifest, line, read: () => [Buffer.from(text)], label: 'shop.yaml' };
}

const [older, newer] = [fileTree('workers: 2\n'), fileTree('workers: 4\n')];
const bundleOption = {
  section: 'X-Files',
  name: 'Tree',
  before: [older.line],
  after: [newer.line],
};

const change = (unit: string, more: Partial<UnitChangeWithPath> = {}): UnitChangeWithPath => ({
  unit,
  action: 'update',
  from: 'launched',
  to: 'launched',
  isAdopted: false,
  isRestarted: true,
  isGlobal: false,
  atOnce: 1,
  isFirst: false,
  options: [{ ...bundleOption, needsRestart: true, path: null, line: null }],
  byHand: null,
  placement: null,
  warnings: [],
  path: null,
  ...more,
});

test('a plan shows the files of new and of changed units, and each diff once', async () => {
  const plan: PlanWithLocations = {
    revision: 1,
    project: 'shop',
    id: '8d1f03a',
    base: 1,
    number: 2,
    hasChanges: true,
    origin: { by: 'root@node-1' },
    subject: null,
    restores: null,
    changes: [
      change('job@1.service', { action: 'create', from: null, isRestarted: false, options: [] }),
      ...['web@1.service', 'web@2.service', 'worker.service'].map((unit) => change(unit)),
    ],
    others: [],
    refusals: [],
    bytesToSend: 2048,
  };
  const file = `[X-Files]\nTree=${newer.line}\n`;
  const request = { units: [{ name: 'job@.service', desiredState: 'inactive' as const, file }] };
  const unasked = (): never => {
    throw new Error('both trees are local');
  };
  const whole = await withFileChanges(plan, request, {
    local: new Map([older, newer].map((bundle) => [bundle.manifest.digest, bundle])),
    cluster: { bundleManifest: unasked, readBundle: unasked },
  });
  expect(whole.trees).toHaveLength(2);
  const lines = planLines(whole, { machineOf: String, hasColour: false, isFull: false });
  expect(lines.slice(2)).toEqual([
    'New:',
    '  job@1.service',
    '      /etc/shop.yaml  (shop.yaml): 1 file, 11B',
    '',
    'Restarted:',
    '  web@{1,2}.service: 1 at a time',
    '      /etc/shop.yaml  (shop.yaml)',
    '        - workers: 2',
    '        + workers: 4',
    '  worker.service',
    '      /etc/shop.yaml: as above',
    '',
    'Plan 8d1f03a: 1 new, 3 restarted; 2K to send',
  ]);
});
