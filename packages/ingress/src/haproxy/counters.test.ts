import { parseCounters } from './counters.ts';

test.each([
  ['an upload that the server broke off is an error', '2,1,0', { requests: 3, errors: 2 }],
  ['a request that the client gave up is no error', '1,1,1', { requests: 2, errors: 1 }],
  ['a download that the client gave up still counts', '1,0,1', { requests: 2, errors: 1 }],
  ['an unknown status from a working server is no error', '0,1,0', { requests: 2, errors: 1 }],
])('for the route, %s', (_, cells, expected) => {
  const header = '# pxname,svname,hrsp_2xx,hrsp_5xx,eresp,hrsp_other,cli_abrt';
  const counters = parseCounters(`${header}\nhost:a.test,BACKEND,1,1,${cells}\n\n`);
  expect(counters?.rows.get('host:a.test/')).toMatchObject(expected);
});
