import { messageOf } from './errors.ts';

test('the message names both errors if a block and its disposal fail', async () => {
  const fail = async (): Promise<void> => {
    await using _file = { [Symbol.asyncDispose]: () => Promise.reject(new Error('cannot close')) };
    throw new Error('cannot write');
  };
  expect(await fail().catch(messageOf)).toBe('cannot write; cannot close');
});
