import type { UnitWriteRequest } from '@muster/protocol';
import { ApiError } from './api-error.ts';
import { sendWithStopKeyFallback } from './older-daemon.ts';

const units = [{ name: 'a.service', desiredState: 'loaded', stop: true }] as const;

/** Answers like release c0c6acb, which does not know the key `stop`. */
function olderDaemon(requests: readonly UnitWriteRequest[]): Promise<readonly UnitWriteRequest[]> {
  if (requests.every((unit) => !('stop' in unit))) return Promise.resolve(requests);
  const message = `units[0] has the unknown key "stop"; known are name, file, desiredState, restart, startFailed, replace`;
  return Promise.reject(new ApiError(400, { error: { code: 'invalid-input', message } }));
}

test('a daemon that does not know "stop" gets the request again without it', async () => {
  expect(await sendWithStopKeyFallback(units, olderDaemon)).toEqual([
    { name: 'a.service', desiredState: 'loaded' },
  ]);
});

test('a daemon that knows it gets one request, and its refusal is final', async () => {
  const send = jest.fn(() =>
    Promise.reject(new ApiError(400, { error: { code: 'template', message: 'no' } })),
  );
  await expect(sendWithStopKeyFallback(units, send)).rejects.toThrow('no');
  expect(send.mock.calls).toEqual([[units]]);
});

test.each([
  { name: 'a.service', desiredState: 'loaded' },
  { name: 'a.service', desiredState: 'launched', stop: true },
] as const)('the invalid request %j is not sent again', async (unit) => {
  const send = jest.fn(() =>
    Promise.reject(new ApiError(400, { error: { code: 'invalid-input', message: 'no' } })),
  );
  await expect(sendWithStopKeyFallback([unit], send)).rejects.toThrow('no');
  expect(send).toHaveBeenCalledTimes(1);
});
