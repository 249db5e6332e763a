import { PassThrough } from 'node:stream';
import type { RemoteRun } from '@muster/client/remote-run';
import { ContactLostError, MachineAbsentError } from './host.ts';
import { DataStepRunner } from './step-runner.ts';

const place = { unit: 'helper.service', machine: 'm', hostname: 'node', bootId: 'b' };

/** Returns a run that prints one line, and goes on until it is detached. */
function endlessRun(): RemoteRun {
  const output = new PassThrough({ objectMode: true });
  output.write({ stream: 'stdout', data: Buffer.from('line\n') });
  let detach = (): void => {};
  const result: RemoteRun['result'] = new Promise((resolve) => {
    detach = () => {
      output.end();
      resolve({ type: 'lost', reason: 'the connection was closed' });
    };
  });
  const input = { write: async () => {}, endInput: () => {}, resize: () => {} };
  return { ...input, unit: place.unit, isNew: true, output, result, detach, stop: detach };
}

test.each(['lease', 'lock'])(
  'a copy to a target that never answers ends with its %s',
  async (lost) => {
    const [sender, lock] = [endlessRun(), endlessRun()];
    const absent = new AbortController();
    const runs = [lock];
    const startOnTarget = async (): Promise<RemoteRun> =>
      runs.pop() ??
      new Promise(() =>
        lost === 'lock' ? lock.detach() : absent.abort(new MachineAbsentError('m1', 'absent')),
      );
    const source = new DataStepRunner(async () => sender, place, 'move', 'id');
    const target = new DataStepRunner(startOnTarget, place, 'move', 'id', absent.signal);
    await target.lock();
    const { signal } = new AbortController();
    const copy = source.copyTo(target, '/a', {
      isLive: false,
      comparesContent: false,
      signal,
      onBytes: () => {},
    });
    await expect(copy).rejects.toThrow(ContactLostError);
    expect(await sender.result).toMatchObject({ type: 'lost' });
  },
);
