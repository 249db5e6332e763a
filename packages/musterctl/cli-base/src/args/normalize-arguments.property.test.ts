import { Command } from 'commander';
import * as fc from 'fast-check';
import type { Terminal } from '../output/terminal.ts';
import { defineProgram } from '../../../cli/src/program.ts';
import { UsageError } from './errors.ts';
import { normalizeArguments } from './normalize-arguments.ts';

const terminal: Terminal = {
  print: () => {},
  printError: () => {},
  write: async () => {},
  progress: () => {},
  isLive: false,
  canPrompt: false,
  hasColour: false,
  openScreen: () => null,
};
const connect = (): never => {
  throw new Error('nothing is to be connected');
};

const usual =
  'list-units des ssh st help metadata set journal -- - --l -l --full --full=true --full=no --no-block ' +
  '--json --json=0 -fn -n --fields --fields=a --endpoint -endpoint=x --experimental-api --nonsense = --=';
const word = fc.oneof(fc.constantFrom(...usual.split(' '), ''), fc.string());

describe.each(['musterctl', 'fleetctl'] as const)(
  'random words as arguments of %s',
  (programName) => {
    let program: Command;
    beforeAll(async () => {
      program = await defineProgram(new Command(), {
        terminal,
        environment: {},
        programName,
        connect,
        close: () => {},
        printResult: async () => {},
        printText: () => {},
        printMessage: () => {},
      });
    });
    const read = (words: readonly string[]): string[] | null => {
      try {
        return normalizeArguments(program, words, programName);
      } catch (error) {
        if (error instanceof UsageError) return null;
        throw error;
      }
    };

    test('are accepted, or refused with a UsageError', async () => {
      await fc.assert(fc.property(fc.array(word), (words) => void read(words)));
    });

    test('do not change when they are normalized again', async () => {
      await fc.assert(
        fc.property(fc.array(word), (words) => {
          const once = read(words);
          expect(once === null ? null : read(once)).toEqual(once);
        }),
      );
    });

    test('stay unchanged after --', async () => {
      await fc.assert(
        fc.property(fc.array(word), (words) => {
          const read1 = read(['list-units', '--', ...words]);
          expect(read1).toEqual(['list-units', '--', ...words]);
        }),
      );
    });
  },
);
