import { RequestError } from '../common/errors.ts';
import { rethrowWithDiskUsage } from './full-disk-error.ts';

test('only an error about a full disk causes a measurement, and names its result', async () => {
  const describeLargestPart = jest.fn(async () => 'Caches are largest.');
  const context = {
    self: { machineId: 'm1', hostname: 'web1', version: '1' },
    disk: { measure: jest.fn(), free: jest.fn(), describeLargestPart },
  };

  const other = new RequestError('tree-missing', 'send them again');
  await expect(rethrowWithDiskUsage(context, other)).rejects.toBe(other);
  expect(describeLargestPart).not.toHaveBeenCalled();

  const full = new RequestError('files-no-space', 'no room');
  await expect(rethrowWithDiskUsage(context, full)).rejects.toMatchObject({
    code: 'files-no-space',
    message: expect.stringMatching(/^no room\. Caches are largest\. .*: musterctl disk web1$/),
  });
});
