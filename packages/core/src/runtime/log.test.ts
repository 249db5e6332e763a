import { warnOnce } from './log.ts';

test.each([
  [undefined, ['warn', 'debug', 'debug']],
  [2, ['debug', 'warn', 'debug']],
])('warnOnce with nth = %s logs three failures as %j', (nth, levels) => {
  const lines: unknown[] = [];
  const at = (level: string) => (fields: object, message: string) =>
    void lines.push([level, fields, message]);
  const log = { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
  const err = new Error('no route');
  const onFailure = warnOnce(log, 'cannot read', nth);
  for (const failures of [1, 2, 3]) onFailure(err, failures);
  expect(lines).toEqual(levels.map((level) => [level, { err }, 'cannot read']));
});
