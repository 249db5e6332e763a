import { fetchInvocationLog } from './invocation-log.ts';

test("the lines under a failure leave out systemd's messages and podman's events", async () => {
  const entries = [
    { SYSLOG_IDENTIFIER: 'systemd', _PID: '1', MESSAGE: 'Starting' },
    { SYSLOG_IDENTIFIER: 'db', _PID: '7', MESSAGE: 'no such column' },
    { SYSLOG_IDENTIFIER: 'podman', _PID: '8', PODMAN_EVENT: 'died', MESSAGE: 'container died' },
  ];
  async function* journal(): AsyncGenerator<Uint8Array> {
    for (const entry of entries)
      yield Buffer.from(`${JSON.stringify({ ...entry, INVOCATION_ID: 'i' })}\n`);
  }
  const invocation = { unit: 'db.service', machine: 'm', invocationId: 'i' };
  expect(await fetchInvocationLog({ journal }, invocation)).toEqual(['db[7]: no such column']);
});
