import type { DesiredState } from '@muster/core/model/unit';
import { parseUnitFile } from '@muster/core/unit-file/parser';
import { startHintsOf } from './who-starts.ts';

const job = '[Service]\nType=oneshot\nExecStart=/bin/true\n';
const follower = '[Unit]\nAfter=network.target migrate.service\n[Service]\nExecStart=/bin/true\n';
const enabledFollower = `${follower}[Install]\nWantedBy=multi-user.target\n`;

function hintOfMigration(name: string, desiredState: DesiredState, text: string) {
  const units = [
    { ...parseUnitFile(job), name: 'migrate.service', desiredState: 'launched' as const },
    { ...parseUnitFile(text), name, desiredState },
  ];
  return startHintsOf(units, () => false).get('migrate.service');
}

test.each<[string, DesiredState]>([
  ['web.service', 'launched'],
  ['web@1.service', 'launched'],
  ['web@.service', 'inactive'],
])('a job that %s comes after is not unused', (name, state) => {
  expect(hintOfMigration(name, state, follower)).toBeUndefined();
});

test('a job is unused if no launched unit comes after it', () => {
  expect(hintOfMigration('web.service', 'loaded', follower)).toBe('unused-job');
  expect(hintOfMigration('web.service', 'launched', job)).toBe('unused-job');
});

test('After= does not enable a job in a directory that was written for systemctl enable', () => {
  expect(hintOfMigration('web.service', 'launched', enabledFollower)).toBe('manual-job');
});
