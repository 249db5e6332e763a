import { IncomingMessage } from 'node:http';
import { Socket } from 'node:net';
import type { AccessRole } from '@muster/core/model/access';
import { AuditLog } from './audit.ts';

test('a flood of strangers is counted, and hides no other line', () => {
  const lines: object[] = [];
  let now = 0;
  const clock = { now: () => now, monotonic: () => now, sleep: async () => {} };
  const audit = new AuditLog((fields) => void lines.push(fields), clock);
  const req = new IncomingMessage(new Socket());
  const record = (role: AccessRole | null, status: number): void => {
    const caller = { name: 'kim', role, certificate: null };
    audit.record({ req, path: '/v1/join', caller, from: '10.0.0.9', status });
  };
  for (let i = 0; i < 650; i += 1) record(null, 403);
  record(null, 200);
  record('reader', 403);
  now = 60_000;
  record(null, 403);
  expect(lines.slice(600)).toMatchObject([
    { status: 200, omitted: 50 },
    { role: 'reader' },
    { role: null },
  ]);
});
