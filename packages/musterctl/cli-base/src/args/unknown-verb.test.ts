import { Command } from 'commander';
import { verbs } from '../../../cli/src/verbs.ts';
import { unknownVerbError } from './unknown-verb.ts';

const program = new Command();
for (const verb of Object.keys(verbs)) program.command(verb);

const suggestionFor = (word: string): string | undefined =>
  /Did you mean (.*)\?/.exec(unknownVerbError(program, word).message)?.[1];

test.each(
  'show shop step store reload upload download edit info lint more brain describe reroute'.split(
    ' ',
  ),
)('%s gets no suggestion that changes something', (word) => {
  expect(suggestionFor(word) ?? 'none').toMatch(/^(?:none|plan|top|status|routes)$/);
});

test.each([
  ['stpo', 'stop'],
  ['destory', 'destroy'],
  ['aply', 'apply'],
  ['restarrt', 'restart'],
  ['stats', 'status'],
  ['lgos', 'logs'],
  ['list-untis', 'list-units'],
  ['EXPLAIN', 'explain'],
])('%s is a typo of %s', (word, verb) => {
  expect(suggestionFor(word)).toBe(verb);
});

test('reset-failed names the verb that clears a failure', () => {
  expect(unknownVerbError(program, 'reset-failed').message).toContain(
    'stop UNIT" clears a failure',
  );
});
