import type { Terminal } from '@muster/cli-base/output/terminal';
import { FailureLogCache } from './failure-logs.ts';
import { RolloutProgressPrinter } from './rollout-progress.ts';

function createPrinter() {
  const [shown, printed] = [[] as (string | null)[], [] as string[]];
  const terminal: Terminal = {
    print: (line) => void printed.push(line),
    printError: () => {},
    write: async () => {},
    progress: (text) => void shown.push(text),
    isLive: true,
    canPrompt: false,
    hasColour: false,
    openScreen: () => null,
  };
  const logs = new FailureLogCache({ journal: async function* () {} });
  const printer = new RolloutProgressPrinter(terminal, { changes: [] }, String, logs);
  return { printer, shown, printed };
}

test('it says once that the new version serves, and what is left', () => {
  const { printer, printed } = createPrinter();
  const rest = { to: 'launched' as const, machines: [], reason: null };
  const units = [
    { unit: 'job.service', state: 'done' as const, ...rest },
    { unit: 'web@1.service', state: 'waiting' as const, ...rest },
    { unit: 'worker.service', state: 'changing' as const, ...rest },
  ];
  const serving = { units: ['web@1.service'], watchMs: 6_000, hasSurgeCopies: true as const };
  printer.showServing({ units }, 900);
  printer.showServing({ units, serving }, 1_640);
  printer.showServing({ units, serving }, 2_000);
  printer.close();
  expect(printed).toEqual([
    'The new version serves all requests after 1.6s.',
    '  Still waiting for it to stay up for 6s, and for the instances to take over from their temporary instances, and for worker.service.',
  ]);
});

test('in a rolling update, it names the instance that has yet to restart', () => {
  const { printer, printed } = createPrinter();
  const unit = 'web@2.service';
  const units = [{ unit, state: 'changing', to: 'launched', machines: [], reason: null } as const];
  printer.showServing({ units, serving: { units: [unit], watchMs: 6_000 } }, 2_000);
  printer.close();
  expect(printed[1]).toBe('  Still waiting for it to stay up for 6s, and for web@2.service.');
});

test('the total stays when a template is done, and when a destroyed unit leaves the list', () => {
  const { printer, shown } = createPrinter();
  const show = (states: Record<string, 'done' | 'changing'>): void => {
    const rest = { to: 'launched' as const, machines: [], reason: null };
    const units = Object.entries(states).map(([unit, state]) => ({ unit, state, ...rest }));
    printer.show({ project: 'shop', state: 'rolling', why: null, units });
  };
  show({ 'web@.service': 'changing', 'web@1.service': 'changing', 'old.service': 'changing' });
  show({ 'web@.service': 'done', 'web@1.service': 'changing' });
  printer.close();
  expect(shown).toEqual(['shop: 0 of 2 units are done', 'shop: 1 of 2 units are done', null]);
});
