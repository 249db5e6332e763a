import { exitOfRunResult } from './run-exit.ts';

test.each(['request', 'timeout', 'hangup'] as const)(
  'a run stopped by %s is no success',
  (stopped) => {
    const endings = [0, 3].map((status) =>
      exitOfRunResult({ type: 'exited', exit: { code: 'exited', status }, stopped }),
    );
    expect(endings.map(({ status }) => status)).toEqual([143, 3]);
  },
);
