import { Git } from './git.ts';

// A download between two calls of git may have used up the time.
test('a call after the time limit names the remedy', async () => {
  await expect(new Git('none', AbortSignal.abort()).run(['log'], 'cannot read')).rejects.toThrow(
    'cannot read: it took too long; --timeout gives it more time',
  );
});
