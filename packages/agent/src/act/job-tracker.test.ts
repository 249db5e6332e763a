import type { JobEnd } from '@muster/core/interfaces/systemd';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { FakeSystemd } from '@muster/systemd/fake/fake';
import { Applier } from './applier.ts';
import { JobTracker } from './job-tracker.ts';
import { indexUnitsByName } from './pass-inputs.ts';

const quiet = (): void => undefined;
const log = { debug: quiet, info: quiet, warn: quiet, error: quiet };
const active = { loadState: 'loaded', activeState: 'active', subState: 'running' };
const listed = indexUnitsByName([
  { name: 'finished', job: null, ...active },
  { name: 'queued', job: 'start', ...active },
]);
const end = (unit: string, type: JobEnd['type'] = 'start'): JobEnd => ({
  unit,
  type,
  result: 'done',
});

test.each([
  ['the end of a job that it does not have', [end('finished'), end('unloaded')], 2],
  ['no end of a job that it still has', [end('finished'), end('queued')], 1],
  ['no end that comes after such a one', [end('queued'), end('finished')], 0],
  ['no end of a stop that self-fencing has requested meanwhile', [end('finished', 'stop')], 0],
])('a list of units shows %s', (_, late, shown) => {
  const clock = new VirtualClock();
  const options = { clock, log, systemd: new FakeSystemd(clock) };
  const jobs = new JobTracker(options, new Applier(options));
  for (const unit of ['finished', 'queued', 'unloaded'])
    jobs.awaited.set(unit, { type: 'start', since: 0, revision: 1 });
  jobs.add(end('earlier'));
  const before = jobs.list();
  for (const each of late) jobs.add(each);
  const ends = jobs.shownIn(listed, before);
  expect(ends).toEqual([end('earlier'), ...late.slice(0, shown)]);
  jobs.remove(ends);
  expect(jobs.list()).toEqual(late.slice(shown));
});
