import { JobTable } from './job-table.ts';
import type { JobRequest } from './job-table.ts';

function makeRequest(unit: string, type: JobRequest['type'] = 'start') {
  const gone: string[] = [];
  return { gone, request: { unit, type, onGone: () => void gone.push(unit) } };
}

test('the end of a job is reported once', () => {
  const jobs = new JobTable();
  const { request, gone } = makeRequest('a.service');
  jobs.requesting();
  expect(jobs.accepted('/job/1', request)).toBeNull();
  expect(jobs.removed('/job/1', 'a.service', 'done')).toEqual([
    { unit: 'a.service', type: 'start', result: 'done' },
  ]);
  expect(jobs.removed('/job/1', 'a.service', 'done')).toEqual([]);
  expect(gone).toEqual(['a.service']);
});

test('a job whose end is signalled before it was accepted is reported when it is accepted', () => {
  const jobs = new JobTable();
  const { request, gone } = makeRequest('a.service', 'stop');
  jobs.requesting();
  expect(jobs.removed('/job/1', 'a.service', 'done')).toEqual([]);
  expect(jobs.accepted('/job/1', request)).toEqual({
    unit: 'a.service',
    type: 'stop',
    result: 'done',
  });
  expect(gone).toEqual(['a.service']);
  expect(jobs.paths()).toEqual([]);
});

test('the ends of other jobs are dropped when no answer is outstanding', () => {
  const jobs = new JobTable();
  jobs.requesting();
  jobs.removed('/job/1', 'host.service', 'done');
  jobs.refused();
  jobs.requesting();
  expect(jobs.accepted('/job/1', makeRequest('a.service').request)).toBeNull();
});

test('the end of a job that serves two requests is reported for both', () => {
  const jobs = new JobTable();
  jobs.requesting();
  jobs.requesting();
  jobs.accepted('/job/1', makeRequest('a.service', 'start').request);
  jobs.accepted('/job/1', makeRequest('a.service', 'restart').request);
  const ends = jobs.removed('/job/1', 'a.service', 'done');
  expect(ends.map((end) => end.type)).toEqual(['start', 'restart']);
});

test('a job number that a new manager reuses for another unit is ignored', () => {
  const jobs = new JobTable();
  const { request, gone } = makeRequest('a.service');
  jobs.requesting();
  jobs.accepted('/job/1', request);
  expect(jobs.removed('/job/1', 'b.service', 'done')).toEqual([]);
  expect(gone).toEqual(['a.service']);
});

test('jobs that disappear without a signal release their permits', () => {
  const jobs = new JobTable();
  const { request, gone } = makeRequest('a.service');
  jobs.requesting();
  jobs.accepted('/job/1', request);
  jobs.lost(jobs.paths());
  expect([jobs.paths().length, gone]).toEqual([0, ['a.service']]);
});

test('a batch has the requests that overlap, and its size is known until the next one', () => {
  const jobs = new JobTable();
  jobs.requesting();
  jobs.requesting();
  jobs.refused();
  jobs.requesting();
  jobs.accepted('/job/1', makeRequest('a.service').request);
  jobs.accepted('/job/2', makeRequest('b.service').request);
  expect(jobs.batchSize).toBe(3);
  jobs.requesting();
  expect(jobs.batchSize).toBe(1);
});
