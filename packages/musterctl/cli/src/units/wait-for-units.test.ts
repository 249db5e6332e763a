import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { setMachineHostNames } from '@muster/cli-base/output/machine-label';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { textReporter } from '@muster/cli-base/progress/unit-reporter';
import { waitForUnits } from './wait-for-units.ts';

const id = 'a'.repeat(32);
const pending = [{ unit: 'web.service', why: `deactivating (stop) on ${id}` }];

// Other test files share this module's state.
afterAll(() => setMachineHostNames(new Map(), 'everywhere'));

test.each([
  ['everywhere', 'node-1'],
  ['sentences', id],
] as const)('with the host name use "%s", progress and timeouts name %s', async (use, name) => {
  setMachineHostNames(new Map([[id, 'node-1']]), use);
  const show = jest.fn();
  const terminal: Terminal = {
    print: show,
    printError: show,
    write: show,
    progress: show,
    isLive: true,
    canPrompt: false,
    hasColour: false,
    openScreen: () => null,
  };
  const wait = jest.fn().mockReturnValue([
    { type: 'waiting', pending: 1, examples: pending },
    { type: 'end', pending },
  ]);
  const client: ApiClient = { ...createApiClient({ endpoint: 'unix:/unused' }), wait };
  const context: CommandContext = {
    terminal,
    programName: 'musterctl',
    environment: {},
    connect: () => client,
    close: () => {},
    printResult: show,
    printText: show,
    printMessage: show,
  };
  const plan = { units: ['web.service'], until: 'loaded', afterRevision: 1, limitMs: 1 } as const;
  await expect(waitForUnits(context, textReporter(terminal, false), plan)).rejects.toThrow(
    '1 of 1',
  );
  expect(show).toHaveBeenCalledWith(`waiting for web.service: deactivating (stop) on ${name}`);
  expect(show).toHaveBeenCalledWith(expect.stringMatching(`^timed out.* on ${name}$`));
});
