// needs: rsync
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import type { BackupGroup } from '@muster/core/model/backup-group';
import { UnitStartMarkers } from './start-markers.ts';

const unit = 'db.service';
/** File times advance only with the kernel's tick, so each step waits for the next one. */
const nextTick = 'touch before; until touch after; [ after -nt before ]; do :; done';
const backUp = `find "$PWD/db" -type f -printf '%y %T@ %s %p\\0' >records/${unit}/files`;
let root: string;
let markers: UnitStartMarkers;
let group: BackupGroup;

function sh(...steps: string[]): void {
  for (const step of steps) execFileSync('bash', ['-ec', `${nextTick}; ${step}`], { cwd: root });
}

function replaceWithNew(): Promise<boolean> {
  sh('mv db old; mv new db');
  expect(markers.inspect(group)).toBe('replaced');
  return markers.isCopy(group);
}

beforeEach(() => {
  root = mkdtempSync(`${tmpdir()}/start-markers-`);
  markers = new UnitStartMarkers(`${root}/markers`, `${root}/records`);
  group = { unit, project: 'shop', paths: [`${root}/db`] };
  sh(`mkdir -p db/tables records/${unit}; echo 1 >db/version; echo 1 >db/tables/rows`);
  // rsync does not set a time that is within the current second.
  sh(`find db -exec touch -d '2 hours ago' {} +; cp -a db earlier`);
  sh(`echo 2 >db/tables/rows; touch -d '1 hour ago' db/tables/rows`, backUp);
  markers.markStarted(group);
});
afterEach(() => rmSync(root, { recursive: true }));

test.each([
  ['cp -a', ['cp -a db new']],
  ['rsync -a', ['rsync -a db/ new']],
  ['a copy of newer data', ['echo 3 >>db/tables/rows; touch db/more', 'cp -a db new']],
])('%s is proven', async (_, steps) => {
  sh(...steps);
  expect(await replaceWithNew()).toBe(true);
});

test.each([
  ['an empty start with the same files', ['cp -r db new']],
  ['a copy that lacks a file', ['rsync -a --exclude rows db/ new']],
  ['a copy that has not reached a new file', ['touch db/more', 'cp -a db new', 'rm new/more']],
  ['a file that was cut off', ['cp -a db new; : >new/version; touch -r db/version new/version']],
  ['a file that the unit has written since', ['cp -a db new', 'echo 9 >new/tables/rows']],
  ['a copy of an emptied directory', ['rm db/version db/tables/rows', 'cp -a db new']],
  ['a copy of older data', ['cp -a earlier new']],
  ['a copy without a backup by this version', [`rm records/${unit}/files`, 'cp -a db new']],
])('%s is not proven', async (_, steps) => {
  sh(...steps);
  expect(await replaceWithNew()).toBe(false);
});

test('a copy is not proven if the unit has run on the original since', async () => {
  sh('cp -a db new', 'true');
  markers.markRunning(unit);
  expect(await replaceWithNew()).toBe(false);
});

test('a backup of the new directory proves nothing about it', async () => {
  sh('cp -a earlier new', 'mv db old; mv new db', backUp);
  expect(await markers.isCopy(group)).toBe(false);
});
