import { isJobUnit } from './is-job.ts';
import { unitFactsOf } from './unit-facts.ts';

const plain = '[Service]\nExecStart=/bin/a\n';
const restarting = `${plain}Restart=on-failure\n`;
const daily = { 'a.timer': '[Timer]\nOnCalendar=daily\n' };
const delay = { 'a.timer': '[Timer]\nOnBootSec=60\n' };

function isJob(name: string, text: string, others: Record<string, string>, isLaunched = false) {
  return isJobUnit(
    { name, facts: unitFactsOf(name, text), isLaunched },
    Object.entries(others).map(([other, file]) => ({
      name: other,
      facts: unitFactsOf(other, file),
    })),
  );
}

test.each([
  ['a oneshot', 'a.service', `${plain}Type=oneshot\n`, {}],
  ['the service of a timer', 'a.service', restarting, daily],
  ['the service of a timer that fires once', 'a.service', plain, delay],
  ['the service of a path', 'a.service', plain, { 'b.path': '[Path]\nUnit=a.service\n' }],
  ['an instance of Accept=yes', 'a@1.service', plain, { 'a.socket': '[Socket]\nAccept=yes\n' }],
])('%s is a job', (_, name, text, others) => {
  expect(isJob(name, text, others)).toBe(true);
});

test.each([
  ['a service that no trigger starts', 'b.service', plain, daily],
  ['the service of a socket', 'a.service', plain, { 'a.socket': '[Socket]\nListenStream=80\n' }],
  ['a delayed service with Restart=', 'a.service', restarting, delay],
])('%s is a daemon', (_, name, text, others) => {
  expect(isJob(name, text, others)).toBe(false);
});

test('a launched service is a daemon even if a timer names it', () => {
  expect(isJob('a.service', plain, daily, true)).toBe(false);
});
