import { unitFactsOf } from '../unit-facts/unit-facts.ts';
import { parseUnitFile } from '../unit-file/parser.ts';
import { checkUnitFile } from '../lint/check-unit-file.ts';
import { onceJobMisuses } from './companions.ts';

test.each<[string, string, string[]]>([
  ['Type=oneshot', 'Once=yes', []],
  ['Type=simple', 'Once=no', []],
  ['Type=oneshot', 'Once=ja', ['Once=ja is neither yes nor no']],
  ['Type=simple', 'Once=yes', ['needs a service with Type=oneshot']],
  ['Type=oneshot', 'Once=yes\nGlobal=yes', ['and Global= on all']],
  ['Type=oneshot\nRestart=on-failure', 'Once=yes', ['Restart=on-failure would']],
  ['Type=oneshot', 'Once=yes\nReschedule=on-failure', ['Reschedule=on-failure would']],
  ['Type=oneshot\nRootImage=/a.raw', 'Once=yes', ['which RootImage= hides']],
  ['Type=oneshot\nStandardOutput=truncate:/dump', 'Once=yes', ['would empty the file']],
  ['Type=oneshot\nStandardOutput=append:/dump', 'Once=yes', []],
])('%j with %j has the problems %j', (service, fleet, problems) => {
  const file = parseUnitFile(`[Service]\nExecStart=/bin/job\n${service}\n[X-Fleet]\n${fleet}\n`);
  expect(checkUnitFile(file, 'job.service')).toMatchObject({
    problems: problems.map((part) => expect.stringContaining(part) as string),
    warnings: [],
  });
});

test.each([
  ['job.timer', '[Timer]\nOnCalendar=daily', 1],
  ['other.path', '[Path]\nUnit=job@1.service', 1],
  ['other.timer', '[Timer]\nOnCalendar=daily', 0],
  ['app.service', '[Unit]\nBindsTo=job.service\nRequisite=job.service', 2],
  ['app.service', '[Unit]\nRequires=job.service\nWants=job.service', 0],
])('%s with %j misuses a job with Once=yes in %i ways', (name, text, count) => {
  const isOnce = (unit: string): true | null =>
    ['job.service', 'job@.service'].includes(unit) || null;
  expect(onceJobMisuses(parseUnitFile(text), name, isOnce)).toHaveLength(count);
});

test('the content of a job stays the same in all versions, or an upgrade would repeat every job', () => {
  const text =
    '[Unit]\nDescription=a\nAfter=db.service\n[Service]\nType=oneshot\nExecStart=/bin/job\n[Install]\nWantedBy=a.target\n[X-Fleet]\nOnce=yes\n';
  expect(unitFactsOf('job.service', text).jobContent).toBe(
    '030f42bc3a16d10f64cde1ab8822979344396f09',
  );
});
